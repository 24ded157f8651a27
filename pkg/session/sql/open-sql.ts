import type { ReadLevel, Replicator } from "../../replication/index.js";
import type { Clock, Logger, Timers } from "../../runtime/index.js";
import type { Service } from "../../service/index.js";
import type { RowCommand, SqliteStorage } from "../../storage/index.js";
import type { TransactionManager } from "../../txn/index.js";
import { KeyLocks } from "../key-locks.js";
import type { QueryPool } from "../query-pool.js";
import { NoticeFeed, type NoticeSource } from "./notice-feed.js";
import { NumberSupply, reserveNumbers, type SequenceRows } from "./numbers.js";
import { SqlSession, type SqlSessionParts } from "./sql-session.js";
import { SqlThreads } from "./sql-threads.js";
import { WrittenRows } from "./written-rows.js";

export interface OpenSqlParts {
  readonly replicator: Pick<Replicator, "read" | "mode" | "isLeader">;
  readonly service: Pick<Service, "writeRows"> & NoticeSource;
  readonly storage: SqliteStorage;
  readonly transactions: TransactionManager;
  readonly workers: QueryPool;
  /** The configured read consistency level. */
  readonly readLevel: ReadLevel;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Runs SQL for front ends, over what this node has applied. */
export interface Sql {
  openSession(): SqlSession;
  readonly notices: Pick<NoticeFeed, "listener">;
  close(): Promise<void>;
}

export function openSql(given: OpenSqlParts): Sql {
  const { replicator, service, storage, clock, timers } = given;
  const threads = new SqlThreads(given.workers);
  const open = new Set<SqlSession>();
  storage.onRelease(async () => {
    // It would wait for every statement else.
    for (const session of open) if (session.isRunning) session.cancel("closing");
    await threads.release();
    supply.forget();
    written.forget();
  });
  let [sessions, cursors] = [0, 0];
  const locks = new KeyLocks(timers);
  const written = new WrittenRows();
  const ready: SqlSessionParts["ready"] = async (after) => {
    const isLatest = after === "latest";
    const at = await replicator.read(isLatest ? "LEADER" : "ONE", isLatest ? {} : { after });
    await storage.committed(at);
  };
  const supply = new NumberSupply({
    reserve: (sequence, count, from) => {
      const look: SequenceRows["look"] = async () => {
        await ready("latest");
        return threads.pick().call("sequence", sequence);
      };
      const replicate = (command: RowCommand) => service.writeRows(command);
      return reserveNumbers(sequence, count, { look, replicate }, from);
    },
  });
  const world = {
    supply,
    threads,
    clock,
    timers,
    locks,
    written,
    ready,
    replicate: (command: RowCommand) => service.writeRows(command),
    hasTables: replicator.mode() !== "multi_region",
  };
  const nextCursor = () => {
    cursors += 1;
    return cursors;
  };
  return {
    notices: new NoticeFeed(service),
    openSession: () => {
      sessions += 1;
      const onClose = () => void open.delete(session);
      const session = new SqlSession({ ...world, id: sessions, nextCursor, onClose });
      open.add(session);
      return session;
    },
    close: async () => {
      for (const session of [...open]) session.close();
    },
  };
}
