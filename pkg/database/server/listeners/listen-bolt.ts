import type { ClientTls } from "../../../admin/listeners/client-tls.ts";
import { originPolicyOf } from "../../../admin/listeners/origin-policy.ts";
import { type Config, formatHostPort } from "../../../config/index.ts";
import { explainAddressError } from "../../../replication/listen-error.ts";
import type { Logger } from "../../../runtime/index.ts";
import { systemClock, systemTimers } from "../../../runtime/node/time.ts";
import type { BoltServer, RoutingTable } from "../../frontend/bolt/index.ts";
import type { Service } from "../../service/index.ts";
import type { Queries } from "../../session/index.ts";

/** Lifetime of a driver's routing table; short because leaders change. */
const ROUTES_TTL_SECONDS = 10;

export interface BoltDeps {
  readonly service: Service;
  readonly queries: Queries;
  /**
   * Supplies the routing table for drivers. If omitted, drivers stay on this node, which forwards
   * writes to the leader.
   */
  readonly routes?: (() => Promise<Omit<RoutingTable, "ttlSeconds">>) | undefined;
  readonly tls: ClientTls | undefined;
}

export interface ListeningBolt extends Pick<BoltServer, "reloadTls" | "close"> {
  readonly port: number;
  /** `bolt://host:port`, or `bolt+s://` */
  readonly url: string;
}

const NO_ROUTES: Omit<RoutingTable, "ttlSeconds"> = { writer: null, readers: [] };

/** @throws ReplicationError `INVALID`, caused by the system error, if the bind fails */
export async function listenBolt(
  config: Config,
  { service, queries, routes = async () => NO_ROUTES, tls }: BoltDeps,
  logger: Logger,
): Promise<ListeningBolt> {
  // Loaded on demand: an embedded graph without Bolt does not need it.
  const { BoltServer, KEEP_ALIVES_PER_TIMEOUT, QuerySessions } = await import(
    "../../frontend/bolt/index.ts"
  );
  const { receiveTimeoutMs } = config.bolt;
  const server = new BoltServer({
    runner: new QuerySessions({
      queries,
      logger,
      bookmark: (position) => service.bookmark(position),
      routes: async () => ({ ...(await routes()), ttlSeconds: ROUTES_TTL_SECONDS }),
    }),
    authenticator: service.authenticator,
    memory: service.memory,
    ...originPolicyOf(config),
    address: config.bolt.address,
    clock: systemClock,
    timers: systemTimers,
    logger,
    tls,
    tlsLevel: config.bolt.tlsLevel,
    limits: receiveTimeoutMs ? { keepAliveMs: receiveTimeoutMs / KEEP_ALIVES_PER_TIMEOUT } : {},
  });
  const address = await server.listen().catch(explainAddressError("bolt"));
  queries.advertise(async () => {
    const { writer, readers } = await routes();
    if (readers.length > 0)
      return readers.map((reader) => ({ address: reader, isWriter: reader === writer }));
    return [{ address: formatHostPort(address), isWriter: (await service.health()).isLeader }];
  });
  return {
    port: address.port,
    url: `bolt${tls ? "+s" : ""}://${formatHostPort(address)}`,
    reloadTls: (renewed) => server.reloadTls(renewed),
    close: () => server.close(),
  };
}
