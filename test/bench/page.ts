/** Writes the tables and the chart of the manual's benchmark page from the saved results. */
import { readFileSync, writeFileSync } from "node:fs";
import { ratioChart } from "./page/chart.ts";
import { RESULTS } from "./page/parts.ts";
import { savedIn } from "./page/saved.ts";
import { BLOCKS, writeRatios } from "./page/tables.ts";

const PAGE = "docs/benchmarks.md";
const BLOCK = /(?<=<!-- results: (\w+) -->\n).*?(?=<!-- end -->)/gs;

/** @returns the text of each file, by its path in the checkout */
export function generatedFiles(results = RESULTS): Record<string, string> {
  const read = savedIn(results);
  const page = readFileSync(PAGE, "utf8").replace(BLOCK, (_, name: string) => {
    const block = BLOCKS[name];
    if (block === undefined) throw new Error(`${PAGE} names the unknown block "${name}"`);
    return `\n${block(read)}\n\n`;
  });
  const title = "Writes per second, relative to a peer (logarithmic scale)";
  return { [PAGE]: page, "docs/images/benchmarks.svg": ratioChart(title, writeRatios(read)) };
}

export async function run(): Promise<void> {
  for (const [file, text] of Object.entries(generatedFiles(process.env.BENCH_RESULTS)))
    writeFileSync(file, text);
}
