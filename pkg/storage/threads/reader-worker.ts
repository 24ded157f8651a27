import { workerData } from "node:worker_threads";
import type { LogIndex, Position } from "../../base/index.ts";
import type { ContentQuery, Digest } from "../../replication/ports/index.ts";
import { collectOnRequest } from "../../runtime/node/garbage-collection.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import { serveCalls } from "../../threads/thread-calls.ts";
import type { EngineState } from "../apply/state-engine.ts";
import { RegionFileReader } from "../crdt/store/region-reader.ts";
import type { EdgeQuery, NodeQuery } from "../graph/graph.ts";
import { type Connection, openConnection } from "../sqlite/connection.ts";
import { SqliteReader } from "../sqlite/graph/sqlite-reader.ts";
import { shardsOf } from "../sqlite/integrity/check-store.ts";
import { ContentView } from "../sqlite/integrity/content-view.ts";
import { isWalNearLimit, scrubPace } from "../sqlite/integrity/scrub-pace.ts";
import { readState } from "../sqlite/schema.ts";
import { copyDatabase, verifyStore } from "../sqlite/snapshot-file.ts";
import { REGIONAL, threadModel } from "./thread-models.ts";
import type { ReaderWorkerData } from "./worker-messages.ts";

collectOnRequest();

/**
 * A worker thread for long-running database operations. The storage starts two: one runs scans, and
 * the other takes snapshots and runs SQLite checkpoints.
 */
const { settings, ports } = workerData as ReaderWorkerData;

let connection: Connection | undefined;
const view = new ContentView(threadModel(settings), settings.path, (run) => systemTimers.soon(run));

/** Scrubs must not replace the snapshot that is being compared with another replica. */
const scrubView = new ContentView(
  threadModel(settings),
  settings.path,
  scrubPace({
    clock: systemClock,
    timers: systemTimers,
    isUrgent: () => isWalNearLimit(settings.path, settings.diskReserveBytes),
  }),
);

function opened(): Connection {
  // Opened for writing only because checkpoints require it.
  connection ??= openConnection(settings.path, "write");
  return connection;
}

const { model, rememberedRequestsMax } = settings.identity;
const regionReader = () => new RegionFileReader(opened(), rememberedRequestsMax, REGIONAL);
const reader = (): SqliteReader =>
  model === "region" ? regionReader() : new SqliteReader(opened(), rememberedRequestsMax);

const pause = (): Promise<void> => new Promise((resolve) => void systemTimers.soon(resolve));

const handlers = {
  findNodes: (query: NodeQuery) => reader().findNodes(query),
  findEdges: (query: EdgeQuery) => reader().findEdges(query),
  changes: (after: LogIndex | Position, limit: number, charsMax?: number) =>
    reader().changes(after, limit, charsMax),
  conflicts: (after: string, limit: number) => regionReader().conflicts(after, limit),
  conflict: (id: string) => regionReader().conflict(id),
  endedConflicts: (after: string, limit: number) => regionReader().endedConflicts(after, limit),
  deletedNode: (id: string) => regionReader().deletedNode(id),
  previewResolution: (...args: Parameters<RegionFileReader["previewResolution"]>) =>
    regionReader().previewResolution(...args),
  recompute: (read?: Int32Array) =>
    opened().transaction((): readonly [Digest, Digest] => {
      const state = readState(opened()) as EngineState;
      const { position } = state;
      return [
        { position, shards: reader().recomputeShards(read) },
        { position, shards: shardsOf(state) },
      ];
    })(),
  verify: (cancelled: Int32Array) =>
    verifyStore(settings.path, threadModel(settings), pause, cancelled),
  copy: (target: string) =>
    copyDatabase(opened(), target, threadModel(settings), pause, settings.diskReserveBytes),
  checkpoint: () => {
    opened().pragma("wal_checkpoint(PASSIVE)");
  },
  fix: (): Position => view.fix(),
  inspect: (query: ContentQuery) => view.inspect(query),
  unfix: () => view.close(),
  check: () => scrubView.check(settings.diskReserveBytes),
  /** Closes all connections. The next call reopens them. */
  release: () => {
    view.close();
    scrubView.close();
    connection?.close();
    connection = undefined;
  },
};

export type ReaderCalls = typeof handlers;

for (const port of ports) serveCalls(port, handlers);
