import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { testDirectory } from "./access.ts";
import { ROOT } from "./nornicd.ts";

const RULES = path.join(ROOT, "examples/monitoring/nornicdb.rules.yml");
/** These measure the machine that runs the tests. */
const OF_HOST = "Nornic(SlowDisk|SlowWrites|BusyThread|DiskFilling)";
/** Longer than any rule's `for`. */
const MINUTES = 10;

/** Two responses of one node's `/metrics`. */
export type Scrapes = readonly [earlier: string, later: string];

function samplesOf(scrape: string, instance: number): Map<string, number> {
  const rules = readFileSync(RULES, "utf8");
  const samples = new Map<string, number>();
  for (const [, name, labels = "", value] of scrape.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
    // The clock of promtool starts at 0.
    const offset = name.endsWith("_timestamp_seconds") ? Math.floor(Date.now() / 1_000) : 0;
    if (rules.includes(name))
      samples.set(
        `${name}{job="nornicdb",instance="${instance}",${labels}}`,
        Number(value) - offset,
      );
  }
  return samples;
}

/** Rejects with the shipped alerts that fire if each node's metrics stay as in its later scrape. */
export async function expectNoAlert(nodes: readonly Scrapes[]): Promise<void> {
  const input_series = nodes.flatMap((scrapes, instance) => {
    const [earlier, later] = scrapes.map((scrape) => samplesOf(scrape, instance));
    if (later.size === 0) throw new Error(`not metrics: ${scrapes[1]}`);
    return [...later].map(([series, value]) => ({
      series,
      values: `${earlier.get(series) ?? 0} ${value}+0x${MINUTES}`,
    }));
  });
  const expr = `count_over_time(ALERTS{alertstate="firing",alertname!~"${OF_HOST}"}[1h])`;
  const promql_expr_test = [{ expr, eval_time: `${MINUTES}m`, exp_samples: [] }];
  const tests = [{ interval: "1m", input_series, promql_expr_test }];
  const file = path.join(testDirectory(), "rules.test.yml");
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests }));
  await promisify(execFile)("promtool", ["test", "rules", file]).catch(({ message, stdout }) => {
    throw new Error(`${message}${stdout}`);
  });
}
