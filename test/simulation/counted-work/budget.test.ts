import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { expect, it } from "vitest";
import { runNode } from "../../harness/run-program.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const FOLDER = "test/simulation/counted-work";
const BUDGET = `${ROOT}${FOLDER}/budget.json`;
const PROFILE = "dist/counted-work/calls-by-file.json";
const RATIO_MAX = 1.01;
/** A budget far above its count would let a later regression pass. */
const RATIO_MIN = 0.9;

/** Values by workload and counter. */
type Table = Record<string, Record<string, number>>;

const save = (file: string, table: Table) =>
  writeFileSync(file, `${JSON.stringify(table, null, 2)}\n`);

async function countWork(): Promise<Table> {
  const outfile = `${ROOT}dist/counted-work/main.mjs`;
  await build({
    absWorkingDir: ROOT,
    entryPoints: [`${FOLDER}/main.ts`],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node26",
    packages: "external",
  });
  const { code, out, err } = await runNode(["--no-opt", "--no-maglev", outfile]);
  expect(code, err).toBe(0);
  const { counts, callsByFile } = JSON.parse(out);
  save(`${ROOT}${PROFILE}`, callsByFile);
  return counts;
}

it("writes, reads and idle nodes stay within their budget of calls, bytes and syncs", async () => {
  const counts = await countWork();
  if (process.env.UPDATE === "1") save(BUDGET, counts);
  const budget: Table = JSON.parse(readFileSync(BUDGET, "utf8"));
  expect(Object.keys(counts)).toEqual(Object.keys(budget));
  const deviations = Object.entries(counts).flatMap(([workload, row]) =>
    Object.entries(row).flatMap(([counter, count]) => {
      const limit = budget[workload]?.[counter] ?? 0;
      const isWithin = count <= limit * RATIO_MAX && count >= limit * RATIO_MIN;
      return isWithin ? [] : [`${workload}: ${count} ${counter}, budget ${limit}`];
    }),
  );
  const hint = `See ${PROFILE}. If the change is intended, run UPDATE=1 npm test -- ${FOLDER}`;
  expect(deviations, hint).toEqual([]);
});
