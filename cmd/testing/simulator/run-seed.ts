import { hashApplication } from "../../../pkg/state-machine/application-state.ts";
import { atVersion } from "../../../pkg/state-machine/at-version.ts";
import { defineStateMachine } from "../../../pkg/state-machine/definition.ts";
import { OutcomeKind } from "../../../pkg/state-machine/request-cache.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { versionOf } from "./instance.ts";
import { Recording } from "./recording.ts";
import { type Reference, replay } from "./replay.ts";
import { type Failure, RunContext, type RunOptions, type Totals } from "./run-context.ts";
import { SimCluster } from "./sim-cluster.ts";
import type { Step } from "./step.ts";
import { Workload } from "./workload.ts";

/** The longest pause of a client during a rollout, which spreads the commands over it. */
const ROLLOUT_PAUSE_MS = 1_000;

export interface RunResult {
  readonly failure: Failure | undefined;
  readonly trace: string;
}

interface Replica {
  readonly name: string;
  readonly history: readonly Step[];
  readonly hash: number;
}

/**
 * Runs one seed: injects faults while the clients work, then heals the cluster. The replicas must
 * converge, and agree with a replay of their applied commands and with every acknowledgement.
 * @param previousTrace - the event hash of the previous run, chained so that the last hash covers
 * all runs
 */
export async function runSeed(
  options: RunOptions,
  totals: Totals,
  previousTrace: string,
): Promise<RunResult> {
  const machine = defineStateMachine(options.machine);
  const previous = options.previous && defineStateMachine(options.previous);
  await preloadModes();
  const context = new RunContext({ ...options, machine, previous }, totals);
  const recording = new Recording(context);
  context.time.trace.note("previous", previousTrace);
  let isDone = false;
  void scenario(context, recording)
    .catch((error: unknown) => context.fail("exception", String(error), error))
    .finally(() => {
      isDone = true;
    });
  // No limit on simulation steps is needed: every wait in the scenario has its own timeout.
  const limit = { ticksMax: Number.POSITIVE_INFINITY };
  await context.time.runUntil(() => isDone || context.failure !== undefined, limit);
  return { failure: diagnose(context, recording), trace: context.time.trace.digest() };
}

/**
 * Returns the run's failure, if any. If replaying the applied commands also fails, that failure is
 * returned instead, because it identifies the faulty command.
 */
function diagnose(context: RunContext, recording: Recording): Failure | undefined {
  if (context.failure === undefined) return undefined;
  const replayed = replay(context, recording.latest);
  return "kind" in replayed ? replayed : context.failure;
}

async function scenario(context: RunContext, recording: Recording): Promise<void> {
  const cluster = new SimCluster(context, recording);
  const workload = new Workload(context, cluster.hosts);
  await cluster.start();
  let isWorking = true;
  const work = runWorkload(context, cluster, workload).finally(() => {
    isWorking = false;
  });
  const injectFaults = async () => {
    // Delay faults until a command is applied: a primary that fails before its standby has ever
    // connected cannot fail over automatically.
    while (isWorking && recording.latest.length === 0) await context.sleep(100);
    while (isWorking) {
      await context.sleep(0, 1_000);
      await cluster.injectFault();
      await context.sleep(0, 3_000);
    }
  };
  await Promise.all([work, injectFaults()]);
  const replicas = await converge(context, cluster, recording);
  if (replicas === undefined) return;
  const { history } = replicas[0] as Replica;
  const reference = replay(context, history);
  if ("kind" in reference) {
    context.failure ??= reference;
    return;
  }
  for (const { name, hash } of replicas) {
    if (hash === reference.hash) continue;
    const description = `apply is not deterministic: node ${name} differs from a replay of its commands`;
    context.fail("nondeterminism", description);
  }
  checkAcknowledgements(context, history, reference, workload);
}

/** With a previous release, a third of the commands each run before, during and after the rollout. */
async function runWorkload(
  context: RunContext,
  cluster: SimCluster,
  workload: Workload,
): Promise<void> {
  const { previous, machine, commands } = context.options;
  if (previous !== undefined) {
    const third = Math.ceil(commands / 3);
    await workload.run(third);
    await Promise.all([
      cluster.rollOut(previous),
      workload.run(commands - third, ROLLOUT_PAUSE_MS),
    ]);
    await context.waitFor(100, () => workload.version >= versionOf(machine));
  }
  await workload.run(commands);
}

/** Waits until every node has applied the same, complete sequence of commands. */
async function converge(
  context: RunContext,
  { hosts }: SimCluster,
  recording: Recording,
): Promise<readonly Replica[] | undefined> {
  const { machine } = context.options;
  const converged = await context.waitFor(200, async () => {
    const reads = hosts.map(({ name, process }) => {
      if (process?.node?.version !== versionOf(machine)) return undefined;
      const describe = (state: object): Replica => ({
        name,
        history: [...recording.historyOf(state)],
        hash: hashApplication(atVersion(machine, versionOf(machine)), state),
      });
      return process?.node?.read(describe, { level: "QUORUM" }).catch(() => undefined);
    });
    const replicas = (await Promise.all(reads)).filter((replica) => replica !== undefined);
    const histories = new Set(replicas.map(({ history }) => JSON.stringify(history)));
    return replicas.length === hosts.length && histories.size === 1 ? replicas : undefined;
  });
  if (!converged) context.fail("replication", "the replicas did not converge after the last fault");
  return converged;
}

function checkAcknowledgements(
  context: RunContext,
  history: readonly Step[],
  { outcomes }: Reference,
  { acknowledged, undecided }: Workload,
): void {
  const applied = new Set<string>();
  for (const [at, { kind, text }] of outcomes.entries()) {
    if (kind === OutcomeKind.rejected) continue;
    // Strip the suffix (`~2`, `~3`, …) that a request id gets when it is retried after a rejection.
    const [id = ""] = (history[at] as Step).requestId.split("~");
    const result = acknowledged.get(id);
    if (applied.has(id)) context.fail("replication", `${id} was applied twice`);
    else if (result === undefined) {
      if (!undecided.has(id)) context.fail("replication", `${id} was rejected and applied`);
    } else if (result !== text) {
      const description = `apply is not deterministic: ${id} returned ${result}, but ${text} in a replay`;
      context.fail("nondeterminism", description);
    }
    applied.add(id);
  }
  for (const id of acknowledged.keys()) {
    if (!applied.has(id)) context.fail("replication", `${id} was acknowledged and is lost`);
  }
}
