/**
 * What applications see while every node is restarted in turn, with default timings. Each node runs
 * pipelined writes, LEADER reads and a leader task. BENCH_ROUNDS sets the restarts per node, and
 * BENCH_CASES selects rows such as `pair, sqlite, restart` or `raft, own, upgrade`.
 * BENCH_INTERVAL_MS is the interval at which each node starts two writes and a read: by default
 * 20 ms. In regions it is 100 ms, and ten times that in the region that is not being restarted.
 */
import { numberedIds } from "../../cmd/testing/launcher/index.ts";
import { buildReleased } from "../harness/released.ts";
import { KINDS } from "./deployment/kinds.ts";
import { Outcome, type Plan, rollOut, WITNESS } from "./deployment/rollout.ts";
import { etcdPauseMs } from "./failover.ts";
import { selectCases } from "./support/builds.ts";
import { NORNICD } from "./support/processes.ts";
import { type Figures, median, saveResults } from "./support/report.ts";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 10);
/** The bound on each role's median pause, relative to etcd's pause after SIGKILL. */
const PAUSE_SHARE_MAX = 1 / 5;

const voters = numberedIds(3);
const members = numberedIds(2);
const regions = { eu: numberedIds(3, "eu"), us: numberedIds(3, "us") };
const MODES: Readonly<Record<string, Omit<Plan, "kind">>> = {
  raft: { topology: { mode: "raft", voters }, groups: { "": voters } },
  pair: {
    topology: { mode: "ha_standby", members, witness: WITNESS },
    groups: { "": [...members, WITNESS] },
  },
  regions: { topology: { mode: "multi_region", regions }, groups: regions },
};

const CASES = Object.entries(MODES).flatMap(([mode, cluster]) =>
  (mode === "regions" ? ["graph"] : Object.keys(KINDS)).flatMap((kind) =>
    [false, true].map((isUpgrade) => ({
      name: `${mode}, ${kind}, ${isUpgrade ? "upgrade" : "restart"}`,
      plan: { ...cluster, kind },
      isUpgrade,
    })),
  ),
);

async function measure(plan: Plan, isUpgrade: boolean): Promise<Outcome> {
  const outcome = new Outcome();
  if (isUpgrade) {
    const previous = await buildReleased(process.cwd());
    for (let round = 0; round < ROUNDS; round += 1) await rollOut(plan, previous, 1, outcome);
  } else await rollOut(plan, NORNICD.program, ROUNDS, outcome);
  return outcome;
}

function describe({ writes, failures, violations, pausesMs }: Outcome): string {
  const pauses = [...pausesMs].map(([role, all]) => `${role} ${Math.round(median(all))} ms`);
  const { lost, repeated, reordered, stale, overlapping } = violations;
  return [
    `median pause: ${pauses.join(", ")}`,
    `${writes} writes: ${lost} lost, ${repeated} repeated, ${reordered} reordered`,
    `${stale} stale reads, ${overlapping} overlapping tasks, ${failures.length} failed requests`,
    ...[...new Set(failures)].slice(0, 5),
  ].join("\n  ");
}

/** The nodes of the previous release may pause, fail and reorder requests during an upgrade. */
function meetsTargets(
  { violations, failures, pausesMs }: Outcome,
  isUpgrade: boolean,
  pauseMsMax: number,
): boolean {
  const { lost, repeated, stale, reordered, overlapping } = violations;
  if (lost + repeated + stale > 0) return false;
  const isQuick = [...pausesMs.values()].every((all) => median(all) <= pauseMsMax);
  return isUpgrade || (isQuick && failures.length + reordered + overlapping === 0);
}

export async function run(): Promise<void> {
  const cases = selectCases(Object.fromEntries(CASES.map((one) => [one.name, one])));
  const etcdMs = await etcdPauseMs();
  const etcd =
    etcdMs === undefined
      ? "not installed, so pauses are not checked"
      : `pause ${Math.round(etcdMs)} ms`;
  process.stdout.write(`etcd, SIGKILL: ${etcd}\n`);
  const figures: Figures[] = [{ name: "etcd, SIGKILL", leader: etcdMs }];
  const missed: string[] = [];
  for (const { name, plan, isUpgrade } of cases) {
    const outcome = await measure(plan, isUpgrade);
    process.stdout.write(`${name}\n  ${describe(outcome)}\n`);
    const pauses = [...outcome.pausesMs].map(([role, all]) => [role, median(all)]);
    figures.push({ name, ...Object.fromEntries(pauses), failed: outcome.failures.length });
    if (!meetsTargets(outcome, isUpgrade, PAUSE_SHARE_MAX * (etcdMs ?? Infinity)))
      missed.push(name);
  }
  saveResults("deployment", figures);
  if (missed.length > 0) throw new Error(`these cases missed their targets: ${missed.join("; ")}`);
}
