/** The promises of `Replicator` and of the manual, checked against what one caller saw. */

import type { Deployment } from "../slowness/deployment.ts";
import { survives } from "../slowness/layout.ts";
import type { Call, Caller } from "./caller.ts";
import { ROLLING_RESTART } from "./faults.ts";

/** The shortest timeout after which a node is replaced. */
const PLANNED_PAUSE_MS_MAX = 1_000;
const TIMEOUT_MS = 5_000;
/** Clock drift, and the time by which a node reports the cause before the caller's timeout. */
const TOLERANCE_MS = 250;
/** A node's clock runs up to 2 % fast. */
const CLOCK_RATE_MAX = 1.021;
const OUTAGE_ERRORS = /^(NO_LEADER|NOT_LEADER|NO_STANDBY|NO_QUORUM|LAGGING|COMMIT_UNKNOWN)$/;

export async function checkCaller(deployment: Deployment, caller: Caller): Promise<void> {
  for (const call of caller.calls) {
    const endMs = call.startMs + Math.max(call.write?.elapsedMs ?? 0, call.read?.elapsedMs ?? 0);
    const isPlanned = endMs < deployment.downtimeFromMs;
    if (deployment.faults[0]?.title === ROLLING_RESTART && isPlanned)
      checkPlannedStop(deployment, call);
    else checkErrors(deployment, call);
    if (call.timeoutMs === undefined) checkReadAvailability(deployment, caller, call);
    else checkDeadline(deployment, call, call.timeoutMs);
    checkDurability(deployment, call);
  }
  await checkEffects(deployment, caller);
}

/** A planned stop fails no request through another node, and none waits for a timeout. */
function checkPlannedStop(deployment: Deployment, { id, write, read, timeoutMs }: Call): void {
  if (timeoutMs !== undefined && timeoutMs < PLANNED_PAUSE_MS_MAX) return;
  for (const outcome of [write, read]) {
    if (outcome === undefined || outcome.isOnStoppingNode) continue;
    if (outcome.error || outcome.elapsedMs >= PLANNED_PAUSE_MS_MAX)
      deployment.violate(
        "planned stop",
        `${id} took ${outcome.elapsedMs.toFixed(0)} ms: ${outcome.error ?? "ok"}`,
      );
  }
}

/** A fault causes only the errors of an outage, and a read never has an unknown outcome. */
function checkErrors(deployment: Deployment, { id, write, read }: Call): void {
  for (const outcome of [write, read]) {
    if (outcome?.error === undefined || OUTAGE_ERRORS.test(outcome.error.code)) continue;
    if (outcome.error.code === "SHUTTING_DOWN" && outcome.isOnStoppingNode) continue;
    // The timeout passed during a stall, before the write had left its caller's thread.
    if (outcome === write && outcome.error.code === "OVERLOADED" && outcome.endsWithStall) continue;
    deployment.violate("error", `${id}: ${outcome.error}`);
  }
  if (read?.error?.outcome === "unknown") deployment.violate("error", `${id}: ${read.error}`);
}

/**
 * A read does not fail where a write succeeds. It may time out beside a write that was late itself,
 * because only the read needs this node to catch up. It must time out if its node, or one that its group
 * cannot spare, is cut off between the two responses, and stays so for the whole timeout.
 */
function checkReadAvailability(deployment: Deployment, { member }: Caller, call: Call): void {
  const { id, startMs, write, read } = call;
  const { isolation, layout } = deployment;
  if (write?.value === undefined || read?.error === undefined || read.isOnStoppingNode) return;
  const isCutOff =
    isolation !== undefined &&
    startMs <= isolation.fromMs &&
    (isolation.host === member.name || !survives(layout, member.group, isolation.host));
  const mayTimeOut = isCutOff || write.elapsedMs > TIMEOUT_MS / 2;
  if (mayTimeOut && read.elapsedMs >= TIMEOUT_MS - TOLERANCE_MS) return;
  const times = `the write took ${write.elapsedMs.toFixed(0)} ms, the read ${read.elapsedMs.toFixed(0)} ms`;
  deployment.violate("read availability", `${id}: ${times}: ${read.error}`);
}

/**
 * No call with an explicit timeout fails before it for lack of a leader. A write with an uncertain
 * attempt may end once it has been resent for the default timeout.
 */
function checkDeadline(deployment: Deployment, { id, write, read }: Call, timeoutMs: number): void {
  for (const outcome of [write, read]) {
    if (outcome?.error === undefined || outcome.isOnStoppingNode) continue;
    const { error, elapsedMs } = outcome;
    const dueMs = error.outcome === "unknown" ? Math.min(timeoutMs, TIMEOUT_MS) : timeoutMs;
    if (elapsedMs * CLOCK_RATE_MAX < dueMs)
      deployment.violate(
        "deadline",
        `${id} took ${elapsedMs.toFixed(0)} of ${timeoutMs} ms: ${error}`,
      );
  }
}

/** A receipt states the mode's durability. Only `semi_sync` may fall back, and `async` exceed it. */
function checkDurability(deployment: Deployment, { id, write }: Call): void {
  const { mode, syncMode } = deployment.layout;
  if (write?.value === undefined || syncMode === "async" || syncMode === "semi_sync") return;
  const expected = syncMode ? "persisted" : mode === "standalone" ? "local" : "quorum";
  if (write.value.durability !== expected)
    deployment.violate("error", `${id} was acknowledged as ${write.value.durability}`);
}

/**
 * Acknowledged writes are applied in call order, at the index of their receipt, and later reads see
 * them. Refused writes have no effect. The version of a graph node is the index that created it.
 */
async function checkEffects(deployment: Deployment, { calls, member }: Caller): Promise<void> {
  const mayLoseWrites = deployment.layout.syncMode === "async";
  const violate = (detail: string): void => deployment.violate("linearizability", detail);
  const position = await member.replicator.read("QUORUM");
  let last = { id: "", version: 0 };
  for (const { id, write, read, previous } of calls) {
    const node = await member.storage.getNode(id, position);
    if (read?.value === false && !mayLoseWrites) violate(`the read ${id} missed ${previous}`);
    if (node && write?.error?.outcome === "not_applied") violate(`${id} is refused but applied`);
    if (write?.value === undefined) continue;
    if (node === undefined) {
      if (!mayLoseWrites) violate(`${id} is acknowledged but lost`);
      continue;
    }
    if (!write.value.replayed && write.value.index !== node.version)
      violate(`${id} is entry ${node.version}, but its receipt names ${write.value.index}`);
    if (node.version < last.version)
      deployment.violate(
        "call order",
        `${id} is entry ${node.version}, ${last.id} ${last.version}`,
      );
    last = node;
  }
}
