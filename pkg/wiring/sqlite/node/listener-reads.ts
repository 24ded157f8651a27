import type { Config } from "../../../config/index.js";
import { ReadRouter } from "../../../sqlite/listener/leader-reads/router.js";
import { ReadServer } from "../../../sqlite/listener/leader-reads/server.js";
import type { SqliteNodeDeps } from "../../../sqlite/node/sqlite-node.js";
import type { WithReaders } from "../../../sqlite/session/deps.js";
import type { Readers } from "../../../sqlite/session/readers.js";
import { standbyBarrier } from "./standby-reads.js";

/**
 * Chooses the barrier and the node for the reads of a listener's clients, and serves other members.
 * @param local - calls its function with `readers`, after the barrier of the read level
 */
export function listenerReads(
  deps: SqliteNodeDeps,
  { mode, cluster }: Config,
  readers: Readers,
  local: WithReaders,
): WithReaders {
  if (mode === "standalone") return local;
  const { replicator, machine, clock, timers, random, commitTimeoutMs, readLevel } = deps;
  const mayBeStale = readLevel === "ONE" || readLevel === "LOCAL_ONE";
  const level = mayBeStale ? "LEADER" : readLevel;
  const server = new ReadServer(
    { timers, readers, afterBarrier: (read) => local({ level }, read) },
    replicator.memberCalls,
  );
  machine.feed.listeners.add(() => machine.feed.isClosed && server.close());

  const ofStandby = mode === "ha_standby" ? standbyBarrier(replicator) : undefined;
  const barrier = cluster.isReadConsistencySet ? undefined : ofStandby;
  // Without a barrier, a local read could return older data than a read on the leader before it.
  if (mayBeStale && barrier === undefined) return local;
  const router = new ReadRouter({
    replicator,
    clock,
    timers,
    random,
    commitTimeoutMs,
    applyingMs: () => machine.applyingMs,
    withReaders: barrier ? (options, read) => barrier().then(() => local(options, read)) : local,
  });
  return (options, read) => router.withReaders(options, read);
}
