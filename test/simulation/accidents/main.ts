/** usage: npm run accidents -- [--operations | --sites | --arbiter] [--seed N] [--count M] [--trace] [--without RULE] [CONFIGURATION …] */

import { parseArgs } from "node:util";
import { CONFIGURATIONS, type Configuration } from "./layout.ts";
import { MUTATIONS } from "./mutations.ts";
import { ARBITER_CONFIGURATIONS, runArbiterSeed, runOperationsSeed, runSeed } from "./run.ts";
import { SITE_MUTATIONS } from "./sites/mutations.ts";
import { runSitesSeed, SITE_CONFIGURATIONS } from "./sites/scenario.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "100" },
    without: { type: "string" },
    operations: { type: "boolean", default: false },
    sites: { type: "boolean", default: false },
    arbiter: { type: "boolean", default: false },
    trace: { type: "boolean", default: false },
  },
});
const first = Number(values.seed);
const count = values.trace ? 1 : Number(values.count);
const { run, configurations } = chooseSweep();
const mutation = (values.sites ? SITE_MUTATIONS : MUTATIONS).find(
  ({ rule }) => rule === values.without,
);
mutation?.plant();
const print = (line: string): void => void process.stdout.write(`${line}\n`);

function chooseSweep() {
  if (values.sites) return { run: runSitesSeed, configurations: SITE_CONFIGURATIONS };
  if (values.arbiter) return { run: runArbiterSeed, configurations: ARBITER_CONFIGURATIONS };
  return { run: values.operations ? runOperationsSeed : runSeed, configurations: CONFIGURATIONS };
}

async function sweep(configuration: Configuration): Promise<void> {
  const totals = new Map<string, number>();
  const before = process.cpuUsage();
  let failed = 0;
  for (let seed = first; seed < first + count; seed += 1) {
    const { violations, tags } = await run(configuration, seed, values.trace ? print : undefined);
    for (const { invariant, detail } of violations) {
      print(`${configuration} --seed ${seed}: ${invariant}: ${detail}`);
      tags.add(`violation: ${invariant}`);
    }
    if (violations.length > 0) failed += 1;
    if (mutation !== undefined && violations.some(({ invariant }) => invariant !== "error")) return;
    for (const tag of tags)
      if (!tag.startsWith("event")) totals.set(tag, (totals.get(tag) ?? 0) + 1);
  }
  const { user, system } = process.cpuUsage(before);
  const cpuMs = Math.round((user + system) / 1_000 / count);
  print(`${configuration}: ${failed} of ${count} seeds failed; ${cpuMs} ms of CPU time per seed`);
  for (const [tag, total] of [...totals].sort()) print(`${String(total).padStart(8)}  ${tag}`);
  if (failed > 0) process.exitCode = 1;
}

const chosen = configurations.filter((name) =>
  positionals.length === 0
    ? name === (mutation?.configuration ?? name)
    : positionals.includes(name),
);
if (
  mutation?.rule !== values.without ||
  chosen.length < positionals.length ||
  !Number.isInteger(first + count) ||
  count < 1
) {
  print(
    `usage: accidents [--operations | --sites | --arbiter] [--seed N] [--count M] [--trace] [--without RULE] [${CONFIGURATIONS.join(" | ")}] …`,
  );
  process.exitCode = 64;
} else for (const configuration of chosen) await sweep(configuration);
