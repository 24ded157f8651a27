import {
  type Config,
  formatHostPort,
  type HostPort,
  isWildcard,
} from "../../../pkg/config/index.js";
import { Client, type ClientOptions } from "../client.js";
import { request } from "../http-request.js";
import type { Io } from "../io.js";

const PROBE_TIMEOUT_MS = 2_000;

/** The URL of a local listener, by default the one that serves the admin API; undefined without a fixed port. */
export function ownEndpoint(
  config: Config,
  { enabled, address }: { readonly enabled: boolean; readonly address: HostPort } = config.admin ??
    config.http,
): string | undefined {
  if (!enabled || address.port === 0) return undefined;
  const host = isWildcard(address.host) ? "127.0.0.1" : address.host;
  return `http${config.clientTls.enabled ? "s" : ""}://${formatHostPort({ ...address, host })}`;
}

/** @returns the id of the node that responds at the endpoint, if one does */
export async function runningNodeId(endpoint: string | undefined): Promise<string | undefined> {
  if (endpoint === undefined) return undefined;
  try {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    const response = await request(new URL(`${endpoint}/health`), { signal, trust: "anyone" });
    const { node_id } = Object(Object(await response.json()).replication);
    return typeof node_id === "string" ? node_id : undefined;
  } catch {
    return undefined;
  }
}

/** A client of the node at `--endpoint` or at the configured address; undefined if none responds. */
export async function findNode(
  config: Config,
  options: ClientOptions,
  io: Io,
): Promise<Client | undefined> {
  const endpoint = options.endpoint ?? ownEndpoint(config);
  if ((await runningNodeId(endpoint)) === undefined) return undefined;
  return new Client({ ...options, endpoint }, io.env);
}
