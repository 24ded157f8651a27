import { type Config, formatHostPort } from "../config/index.js";
import type { Logger } from "../runtime/index.js";
import type { Service } from "../service/index.js";
import { type BoltParts, type ListeningBolt, listenBolt } from "../wiring/index.js";
import type { FrontEndAddresses } from "./front-end-addresses.js";

const DEFAULT_PORT = 7687;

export interface BoltOptions {
  /** Runs inside an application, which asked for each listener: none of them is optional. */
  readonly isEmbedded?: boolean | undefined;
  /** False: drivers get no routing table and stay on this node, which forwards their writes. */
  readonly routesDrivers?: boolean | undefined;
}

/** Whether a start fails if the Bolt port is in use. */
export function isBoltRequired({ bolt }: Config, { isEmbedded = false }: BoltOptions): boolean {
  return bolt.enabled && (isEmbedded || bolt.address.port !== DEFAULT_PORT);
}

/**
 * Serves Bolt. A second node on a machine goes on without it if the port that neither was told to
 * take is in use: nodes that know only HTTP go on as they were.
 * @returns null if it is off
 */
export async function startBolt(
  config: Config,
  parts: Omit<BoltParts, "routes"> & { readonly addresses: FrontEndAddresses },
  logger: Logger,
  options: BoltOptions,
): Promise<ListeningBolt | null> {
  if (!config.bolt.enabled) return null;
  const routes =
    options.routesDrivers === false ? undefined : () => routesOf(parts.service, parts.addresses);
  try {
    return await listenBolt(config, { ...parts, routes }, logger);
  } catch (error) {
    const { code } = Object((error as Error).cause) as { readonly code?: unknown };
    if (code !== "EADDRINUSE" || isBoltRequired(config, options)) throw error;
    const where = formatHostPort(config.bolt.address);
    logger.log("warn", "bolt_off", `Bolt is off: ${where} is taken. Set NORNICDB_BOLT_ADDR`);
    return null;
  }
}

/** The leader takes writes; every member that can be reached answers reads. */
async function routesOf(service: Service, addresses: FrontEndAddresses) {
  const { nodeId, leaderId, peers } = await service.health();
  const others = peers.filter(({ healthy }) => healthy).map(({ id }) => id);
  const readers = [nodeId, ...others]
    .map((id) => addresses.boltOf(id))
    .filter((address) => address !== undefined);
  const writer = leaderId === null ? undefined : addresses.boltOf(leaderId);
  // A driver that knows one router has none once that node fails.
  const routers = [...new Set([...readers, ...addresses.bolts()])];
  return { writer: writer ?? null, writesHere: leaderId === nodeId, readers, routers };
}
