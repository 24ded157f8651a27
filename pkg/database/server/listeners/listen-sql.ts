import type { ClientTls } from "../../../admin/listeners/client-tls.ts";
import { type Config, formatHostPort } from "../../../config/index.ts";
import { explainAddressError } from "../../../replication/listen-error.ts";
import { systemClock, systemRandom, systemTimers } from "../../../runtime/node/index.ts";
import type { PostgresServer } from "../../frontend/postgres/index.ts";
import type { Service } from "../../service/index.ts";
import type { OpenSqlParts } from "../../session/sql/index.ts";
import type { LocalSql } from "../local-sql.ts";

export interface SqlListenerDeps extends Pick<OpenSqlParts, "replicator" | "logger"> {
  readonly localSql: LocalSql;
  readonly service: Service;
  readonly tls: ClientTls | undefined;
}

export interface ListeningSql extends Pick<PostgresServer, "reloadTls" | "close"> {
  /** `postgresql://host:port` */
  readonly url: string;
}

/** @throws ReplicationError `INVALID`, caused by the system error, if the bind fails */
export async function listenSql(config: Config, deps: SqlListenerDeps): Promise<ListeningSql> {
  // Loaded on demand: most nodes do not serve SQL.
  const [{ PostgresServer }, { POSTGRES_VERSION }] = await Promise.all([
    import("../../frontend/postgres/index.ts"),
    import("../../sql/index.ts"),
  ]);
  const { localSql, service, tls, logger } = deps;
  const server = new PostgresServer({
    sql: await localSql.engine(),
    authenticator: service.authenticator,
    memory: service.memory,
    isReplica: async () => !(await service.health()).isLeader,
    isLeader: () => deps.replicator.isLeader(),
    version: POSTGRES_VERSION,
    address: config.sql.address,
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    logger,
    tls,
  });
  const address = await server.listen().catch(explainAddressError("sql"));
  return {
    url: `postgresql://${formatHostPort(address)}`,
    reloadTls: (renewed) => server.reloadTls(renewed),
    close: () => server.close(),
  };
}
