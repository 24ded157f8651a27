import { Duplex } from "node:stream";
import type { Random } from "../../runtime/index.ts";
import { POSTGRES_LIMITS, PostgresConnection } from "../frontend/postgres/index.ts";
import { Authenticator, MEMORY_LIMITS } from "../service/index.ts";
import type { OpenSqlParts, Sql } from "../session/sql/index.ts";
import { POSTGRES_VERSION } from "../sql/index.ts";
import type { SqlClient } from "../transfer/database.ts";
import { connectSql } from "../transfer/sql-client.ts";

type Deps = Pick<OpenSqlParts, "replicator" | "clock" | "timers" | "logger"> & {
  readonly random: Random;
};

/** Speaks the PostgreSQL protocol over a pipe, so that session settings and COPY work as over TCP. */
export function connectInMemory(sql: Sql, deps: Deps): Promise<SqlClient> {
  const { replicator, clock, timers, random, logger } = deps;
  const [client, server] = duplexPair();
  new PostgresConnection(server, {
    sql,
    authenticator: new Authenticator({ kind: "none" }, clock, { logger }),
    isReplica: async () => !replicator.isLeader(),
    isLeader: () => replicator.isLeader(),
    version: POSTGRES_VERSION,
    clock,
    timers,
    random,
    logger,
    limits: { ...POSTGRES_LIMITS, fetchBytesMax: MEMORY_LIMITS.mediumBytes },
    startedMs: clock.wallMs(),
    processId: 1 + random.below(2 ** 30),
    remote: "",
    onAuthenticated: () => {},
  });
  const socket = Object.assign(client, {
    connect: () => timers.soon(() => client.emit("connect")),
    setNoDelay: () => {},
  });
  return connectSql({ stream: () => socket, user: "nornic", password: "", ssl: false });
}

/** Each side reads what the other writes. Requests alternate with responses, which bounds the buffers. */
function duplexPair(): readonly [Duplex, Duplex] {
  const side = (other: () => Duplex) =>
    new Duplex({
      allowHalfOpen: false,
      read: () => {},
      write: (chunk, _encoding, done) => {
        queueMicrotask(() => other().push(chunk));
        done();
      },
      final: (done) => {
        queueMicrotask(() => other().push(null));
        done();
      },
      destroy: (error, done) => {
        queueMicrotask(() => other().destroy());
        done(error);
      },
    });
  const first: Duplex = side(() => second);
  const second: Duplex = side(() => first);
  return [first, second];
}
