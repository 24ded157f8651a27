import type { ReadLevel, Replicator } from "../../../replication/index.ts";
import type { RuntimeDeps } from "../../../runtime/index.ts";
import { systemRandom } from "../../../runtime/node/random.ts";
import type { SqliteStorage } from "../../../storage/index.ts";
import type { Service } from "../../service/index.ts";
import type { TransactionManager } from "../../txn/index.ts";
import { CALLER_SLOT, openBudgets, type SharedBudgets } from "../memory-budgets.ts";
import { NumericConversion } from "../migrations/numeric-conversion.ts";
import type { QueryPool } from "../query-pool.ts";
import { unwrap } from "./errors.ts";
import { InlineHost } from "./inline-host.ts";
import { NoticeFeed, type NoticeSource } from "./notice-feed.ts";
import { NumberSupply } from "./numbers.ts";
import type { SqlClient, SqlSessionDeps } from "./session-context.ts";
import { SqlSession } from "./sql-session.ts";
import type { SqlThreads } from "./sql-threads.ts";
import { StatementCache } from "./statements.ts";

export interface OpenSqlParts extends RuntimeDeps {
  readonly replicator: Pick<Replicator, "read" | "mode" | "isLeader" | "leaderId" | "onEvent">;
  readonly service: Pick<Service, "writeRows"> & NoticeSource;
  readonly storage: SqliteStorage;
  readonly transactions: TransactionManager;
  readonly workers: QueryPool;
  /** Those of `workers`. */
  readonly budgets: SharedBudgets;
  /** The configured read consistency level. */
  readonly readLevel: ReadLevel;
}

export interface Sql {
  openSession(client: SqlClient): SqlSession;
  /** The level of a session that sets none. */
  readonly readLevel: ReadLevel;
  readonly notices: Pick<NoticeFeed, "listener">;
  close(): Promise<void>;
}

export function openSql(parts: OpenSqlParts): Sql {
  const { replicator, service, storage } = parts;
  const threads: SqlThreads = { pick: (cancelFlag) => parts.workers.lease("sql", cancelFlag) };
  const inline = new InlineHost({
    path: storage.path,
    clock: parts.clock,
    timers: parts.timers,
    random: systemRandom,
  });
  const sessions = new Set<SqlSession>();
  const supply = new NumberSupply({
    read: async (sequence) => {
      await storage.committed(await replicator.read("LEADER"));
      return unwrap(await threads.pick().call("sequence", sequence));
    },
    replicate: (command) => service.writeRows(command),
  });
  storage.onRelease(async () => {
    inline.suspend();
    for (const session of sessions) session.onRestore();
    await parts.workers.broadcast("sql", "release");
    supply.forget();
    inline.resumeAfterRestore(storage);
  });
  const unsubscribe = replicator.onEvent(({ kind }) => {
    if (kind === "leader") supply.forget();
  });
  let lastId = 0;
  const deps: SqlSessionDeps = {
    ...parts,
    threads,
    inline,
    supply,
    connections: openBudgets(parts.budgets, CALLER_SLOT).connections,
    parsed: new StatementCache(),
    hasTables: replicator.mode() !== "multi_region" || storage.regions === undefined,
    replicate: (command, claim) => service.writeRows(command, { claim }),
    nextId: () => {
      lastId += 1;
      return lastId;
    },
  };
  const openSession = (client: SqlClient): SqlSession => {
    const session = new SqlSession(deps, client, () => sessions.delete(session));
    sessions.add(session);
    return session;
  };
  const conversion = new NumericConversion({
    ...parts,
    isDue: () => deps.hasTables && replicator.isLeader() && inline.hasTablesToConvert(),
    openSession,
  });
  return {
    notices: new NoticeFeed(service),
    openSession,
    readLevel: parts.readLevel,
    close: async () => {
      conversion.close();
      unsubscribe();
      inline.close();
      for (const session of [...sessions]) session.close();
    },
  };
}
