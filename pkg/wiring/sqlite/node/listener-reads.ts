import type { Config } from "../../../config/index.ts";
import { isLocalLevel } from "../../../replication/replicator.ts";
import { ReadRouter } from "../../../sqlite/listener/leader-reads/router.ts";
import { ReadServer } from "../../../sqlite/listener/leader-reads/server.ts";
import type { SqliteNodeDeps } from "../../../sqlite/node/sqlite-node.ts";
import type { WithReaders } from "../../../sqlite/session/deps.ts";
import type { Readers } from "../../../sqlite/session/readers.ts";

/**
 * Chooses the node for the reads of a listener's clients, and serves other members.
 * @param local - calls its function with `readers`, after the barrier of the read level
 */
export function listenerReads(
  deps: SqliteNodeDeps,
  { mode }: Config,
  readers: Readers,
  local: WithReaders,
): WithReaders {
  if (mode === "standalone") return local;
  const { replicator, machine, clock, timers, random, commitTimeoutMs, readLevel } = deps;
  const mayBeStale = isLocalLevel(readLevel);
  const level = mayBeStale ? "LEADER" : readLevel;
  const server = new ReadServer(
    { timers, readers, afterBarrier: (read) => local({ level }, read) },
    replicator.memberCalls,
  );
  machine.feed.listeners.add(() => machine.feed.isClosed && server.close());

  // Without a barrier, a local read could return older data than a read on the leader before it.
  if (mayBeStale) return local;
  const router = new ReadRouter({
    replicator,
    clock,
    timers,
    random,
    commitTimeoutMs,
    applyingMs: () => machine.applyingMs,
    withReaders: local,
  });
  return (options, read) => router.withReaders(options, read);
}
