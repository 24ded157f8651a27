import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import {
  type Config,
  formatHostPort,
  type HostPort,
  isWildcard,
  type LoadedConfig,
} from "../../../pkg/config/index.ts";
import { peekIdentity } from "../../../pkg/data-dir/identity.ts";
import { FILES } from "../../../pkg/data-dir/layout.ts";
import { STORED_GRAPH, type StoredKind } from "../../../pkg/data-dir/stored-kinds.ts";
import { toCertificates } from "../../../pkg/runtime/node/certificates.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { Client, type ClientOptions, type Json } from "../client.ts";
import { parseEndpoints } from "../endpoint.ts";
import { requestAt } from "../http-request.ts";
import type { Io } from "../io.ts";
import { socketEndpoint } from "../local-node.ts";

const PROBE_TIMEOUT_MS = 2_000;

/** Whether the node's directory holds this kind of state, or records no kind. */
export function mayHold({ cluster }: Config, { name }: Pick<StoredKind, "name">): boolean {
  return (peekIdentity(nodeFileSystem(), cluster.dataDir).state ?? name) === name;
}

/** Whether the settings ask for this listener of the graph, which an application otherwise omits. */
export function namesListener(
  { config, origins }: LoadedConfig,
  name: "http" | "bolt" | "sql",
): boolean {
  const isNamed = (["enabled", "addr"] as const).some(
    (key) => (origins.get(`${name}.${key}`)?.source ?? "default") !== "default",
  );
  return isNamed && config[name].enabled && mayHold(config, STORED_GRAPH);
}

/** Recognizes a witness that was started with `--witness`, and so lacks the setting. */
export function holdsLeases({ dataDir, cluster }: Config): boolean {
  return existsSync(join(dataDir, FILES.leases)) && !existsSync(cluster.dataDir);
}

/** The URL of a local listener; undefined without a fixed port. */
function localUrl({ clientTls }: Config, address: HostPort): string | undefined {
  if (address.port === 0) return undefined;
  const host = isWildcard(address.host) ? "127.0.0.1" : address.host;
  return `http${clientTls.enabled ? "s" : ""}://${formatHostPort({ ...address, host })}`;
}

/** The socket or the listener that serves the node's health, if it has one. */
export async function ownEndpoint(config: Config): Promise<string | undefined> {
  const socket = await socketEndpoint(config);
  if (socket !== undefined) return socket;
  const { admin, http, witness } = config;
  if (admin !== undefined && !witness) return localUrl(config, admin.address);
  return http.enabled && mayHold(config, STORED_GRAPH) ? localUrl(config, http.address) : undefined;
}

/** Verifies the local listener against a name of its certificate, which rarely lists the bound address. */
export function withServerName<Options extends ClientOptions>(
  options: Options,
  { clientTls: { enabled, certFile } }: Config,
): Options {
  if (options.endpoint !== undefined || !enabled || certFile === null) return options;
  const [own] = toCertificates(readFileSync(certFile, "utf8"));
  const [, name] =
    /(?:DNS|IP Address):([^,]+)/.exec(own?.subjectAltName ?? "") ??
    /^CN=(.+)$/m.exec(own?.subject ?? "") ??
    [];
  return { ...options, tlsServerName: name?.replace("*", "node") };
}

/** Requests a route that needs no credentials. The result is empty if nothing responds with JSON. */
export async function probeJson(endpoint: string | undefined, path: string): Promise<Json> {
  if (endpoint === undefined) return {};
  try {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    const response = await requestAt(parseEndpoints(endpoint)[0]!, path, {
      signal,
      trust: "anyone",
    });
    return Object(await response.json());
  } catch {
    return {};
  }
}

/** @returns the id of the node that responds at the endpoint, if one does */
export async function runningNodeId(endpoint: string | undefined): Promise<string | undefined> {
  const { node_id } = Object((await probeJson(endpoint, "/health")).replication);
  return typeof node_id === "string" ? node_id : undefined;
}

/** A client of the node at `--endpoint` or at the configured address; undefined if none responds. */
export async function findNode(
  config: Config,
  options: ClientOptions,
  io: Io,
): Promise<Client | undefined> {
  const endpoint = options.endpoint ?? (await ownEndpoint(config));
  if ((await runningNodeId(endpoint)) === undefined) return undefined;
  return new Client({ ...withServerName(options, config), endpoint }, io.env);
}
