import type { FrontEndAddresses } from "../../admin/front-end-addresses.ts";
import { type Config, formatHostPort } from "../../config/index.ts";
import type { Logger } from "../../runtime/index.ts";
import type { Service } from "../service/index.ts";
import { type BoltDeps, type ListeningBolt, listenBolt } from "./listeners/listen-bolt.ts";

const DEFAULT_PORT = 7687;

export interface BoltOptions {
  /**
   * True if the node is embedded in an application. The application requested each listener
   * explicitly, so a listener that cannot start is an error.
   */
  readonly isEmbedded?: boolean | undefined;
  /** If false, the routing table lists only this node, which forwards writes to the leader. */
  readonly routesDrivers?: boolean | undefined;
}

/** Whether startup must fail if the Bolt port is in use. */
export function isBoltRequired({ bolt }: Config, { isEmbedded = false }: BoltOptions): boolean {
  return bolt.enabled && (isEmbedded || bolt.address.port !== DEFAULT_PORT);
}

/**
 * Starts the Bolt listener. If the default port is in use, the node continues without Bolt, so that
 * a second HTTP-only node on a machine still starts.
 * @returns null if Bolt is off
 */
export async function startBolt(
  config: Config,
  deps: Omit<BoltDeps, "routes"> & { readonly addresses: FrontEndAddresses },
  logger: Logger,
  options: BoltOptions,
): Promise<ListeningBolt | null> {
  if (!config.bolt.enabled) return null;
  const routes =
    options.routesDrivers === false ? undefined : () => routesOf(deps.service, deps.addresses);
  try {
    return await listenBolt(config, { ...deps, routes }, logger);
  } catch (error) {
    const { code } = Object((error as Error).cause) as { readonly code?: unknown };
    if (code !== "EADDRINUSE" || isBoltRequired(config, options)) throw error;
    const where = formatHostPort(config.bolt.address);
    logger.log("warn", "bolt_off", `Bolt is off: ${where} is in use. Set NORNICDB_BOLT_ADDR`);
    return null;
  }
}

/** Builds the routing table: the leader is the writer, and every healthy member is a reader. */
async function routesOf(service: Service, addresses: FrontEndAddresses) {
  const { nodeId, leaderId, peers } = await service.health();
  const others = peers.filter(({ healthy }) => healthy).map(({ id }) => id);
  const readers = [nodeId, ...others]
    .map((id) => addresses.boltOf(id))
    .filter((address) => address !== undefined);
  const writer = leaderId === null ? undefined : addresses.boltOf(leaderId);
  // List all members as routers: a driver that knows only one loses routing when that node fails.
  const routers = [...new Set([...readers, ...addresses.bolts()])];
  return { writer: writer ?? null, writesHere: leaderId === nodeId, readers, routers };
}
