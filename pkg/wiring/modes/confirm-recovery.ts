import { ReplicationError } from "../../replication/errors.ts";
import { NO_HISTORY_FILE, readHistoryFile } from "../../replication/history/history-file.ts";
import { historyOfLog, lastWriteOf } from "../../replication/history/log-history.ts";
import type { LogStore } from "../../replication/ports/index.ts";
import { allMembers } from "../../replication/raft/core/membership.ts";
import { newestInLog } from "../../replication/raft/force-recovery.ts";
import { delay } from "../../runtime/index.ts";
import type { Copy } from "../copies/copy.ts";
import { causesOf, findObstacles, pendingRecoveryOf } from "../copies/pending-recovery.ts";
import { surveyAfterLoss } from "../copies/survey-after-loss.ts";
import type { RaftSetup } from "./node-setup.ts";
import type { OpenModeDeps } from "./peer-mode-deps.ts";

/** Survivors that start together with the recovered node have this long to respond. */
const SURVIVOR_WAIT_MS = 30_000;
const ROUND_MS = 1_000;

/**
 * HI-16: repeats the checks of a recovery at its first start. Call before the node has a transport,
 * because its first history report fences the other members.
 * @throws ReplicationError `CONFLICT` if the recovery could discard a survivor's writes
 */
export async function confirmRecovery(
  { setup: { identity, directory }, system, logger }: OpenModeDeps,
  { port, settings: { electionTimeoutMs } }: RaftSetup,
  log: LogStore,
): Promise<void> {
  const stored = readHistoryFile({ fileSystem: system.fileSystem, directory }) ?? NO_HISTORY_FILE;
  const history = historyOfLog(log, stored);
  if (history.timelines.at(-1)?.lost === undefined) return;
  const own: Copy = {
    name: "log",
    place: "node",
    holder: identity.nodeId,
    kind: "entries",
    after: log.base.index,
    history,
    committed: log.hardState.commit,
    lastWrite: lastWriteOf(log),
  };
  const recovery = pendingRecoveryOf(own, stored);
  const membership = newestInLog(log)?.membership;
  if (recovery === undefined || membership === undefined) return;
  const seeds = allMembers(membership).filter(({ id }) => id !== identity.nodeId);
  const survey = { port, identity, seeds, electionTimeoutMs };
  const deadlineMs = system.clock.monotonicMs() + SURVIVOR_WAIT_MS;
  for (let isFirst = true; ; isFirst = false) {
    const obstacles = findObstacles(recovery, await surveyAfterLoss(system, survey));
    if (obstacles.length === 0) return;
    const reason = causesOf(obstacles);
    const mayPass = obstacles.every(({ kind }) => kind === "unknown");
    if (!mayPass || system.clock.monotonicMs() >= deadlineMs) throw staleRecovery(reason);
    if (isFirst)
      logger.log("info", "cluster_awaited", "The recovery waits for the survivors", { reason });
    await delay(system.timers, ROUND_MS);
  }
}

function staleRecovery(reason: string): ReplicationError {
  const message = `the node does not start, because its recovery could discard acknowledged writes: ${reason}`;
  return new ReplicationError("CONFLICT", message, { hint: "run nornicctl doctor on this node" });
}
