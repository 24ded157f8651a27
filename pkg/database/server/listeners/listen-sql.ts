import type { ClientTls } from "../../../admin/listeners/client-tls.js";
import { type Config, formatHostPort } from "../../../config/index.js";
import { explainAddressError } from "../../../replication/listen-error.js";
import { systemRandom } from "../../../runtime/node/random.js";
import type { PostgresServer } from "../../frontend/postgres/index.js";
import type { Service } from "../../service/index.js";
import type { OpenSqlParts, Sql } from "../../session/sql/index.js";

export interface SqlListenerDeps
  extends Pick<OpenSqlParts, "replicator" | "clock" | "timers" | "logger"> {
  readonly sql: Sql;
  readonly service: Service;
  readonly tls: ClientTls | undefined;
}

export interface ListeningSql extends Pick<PostgresServer, "reloadTls" | "close"> {
  /** `postgresql://host:port` */
  readonly url: string;
}

/**
 * @throws ReplicationError `INVALID` if the address cannot be bound, with the system error as its
 * cause
 */
export async function listenSql(config: Config, deps: SqlListenerDeps): Promise<ListeningSql> {
  // Loaded on demand: most nodes do not serve SQL.
  const [{ PostgresServer }, { POSTGRES_VERSION }] = await Promise.all([
    import("../../frontend/postgres/index.js"),
    import("../../sql/index.js"),
  ]);
  const { sql, service, tls, clock, timers, logger } = deps;
  const server = new PostgresServer({
    sql,
    authenticator: service.authenticator,
    memory: service.memory,
    isReplica: async () => !(await service.health()).isLeader,
    isLeader: () => deps.replicator.isLeader(),
    version: POSTGRES_VERSION,
    address: config.sql.address,
    clock,
    timers,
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
