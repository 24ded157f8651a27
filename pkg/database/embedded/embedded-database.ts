import { ReplicationError } from "../../replication/index.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import type { Service } from "../service/index.ts";
import { QueryError } from "../session/cypher/error.ts";
import type { Queries, QueryResult } from "../session/index.ts";
import { type Counters, type Database, databaseError, TransferError } from "../transfer/index.ts";

export interface EmbeddedDeps {
  readonly service: Service;
  readonly queries: Queries;
  readonly localSql?: { dump: Database["dump"]; connect: Database["connectSql"] } | undefined;
}

const EXACT = { kind: "json", jsonFormat: "exact" } as const;

/** Connects imports and exports to the node in this process. */
export function transferDeps({ service, queries, localSql }: EmbeddedDeps) {
  const sql = () => {
    if (localSql !== undefined) return localSql;
    throw new TransferError("USAGE", "this graph has no SQL engine", "open it with openGraph");
  };
  const database: Database = {
    write: (operations) =>
      service.write(operations, { timeoutMs: 60_000, omitsResults: true }).then(() => {}, rethrow),
    async *read({ text, parameters = {} }, { level, signal }) {
      const options = { level, signal, readOnly: true };
      const result = await queries.run(text, parameters, EXACT, options).catch(rethrow);
      let isDone = false;
      try {
        while (!isDone) {
          const { rows, ends, summary } = await result.fetch(-1).catch(rethrow);
          isDone = summary !== undefined;
          const parse = (end: number, at: number) =>
            JSON.parse((rows as string).slice(ends[at - 1] ?? 0, end));
          yield { columns: result.columns, rows: ends.map(parse) };
        }
      } finally {
        if (!isDone) await result.discard().catch(() => {});
      }
    },
    autocommit: ({ text, parameters = {} }) =>
      queries
        .run(text, parameters, EXACT)
        .then((result) =>
          countersOf(result).catch((error) => Promise.reject(result.withOutcome(error))),
        )
        .catch(rethrow),
    async begin() {
      const open = await queries.begin().catch(rethrow);
      return {
        run: ({ text, parameters = {} }) =>
          open.run(text, parameters, EXACT).then(countersOf).catch(rethrow),
        commit: () => open.commit().then(() => {}, rethrow),
        rollback: () => open.rollback(),
      };
    },
    async *dump(options) {
      try {
        yield* sql().dump(options);
      } catch (error) {
        rethrow(error);
      }
    },
    connectSql: () => sql().connect().catch(rethrow),
  };
  return { database, clock: systemClock, timers: systemTimers };
}

async function countersOf(result: QueryResult): Promise<Counters> {
  for (;;) {
    const { summary } = await result.fetch(-1);
    if (summary !== undefined) return { ...summary.counters };
  }
}

function rethrow(error: unknown): never {
  if (error instanceof QueryError) throw databaseError(error.code, error.message, error.outcome);
  if (!(error instanceof ReplicationError)) throw error;
  throw databaseError(error.code, error.message, error.outcome, error.details.hint);
}
