import { formatHostPort } from "../../config/address.ts";
import type { Config } from "../../config/index.ts";
import { explainAddressError } from "../../replication/listen-error.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import type { FrontEndAddresses } from "../front-end-addresses.ts";
import type { AdminExtension } from "../http/admin-server.ts";
import type { HttpServer, ListenerDeps } from "../http/listener.ts";
import { advertised } from "./advertised.ts";
import { originPolicyOf } from "./origin-policy.ts";

export interface HttpListener extends Pick<HttpServer, "reloadTls" | "close"> {
  readonly url: string;
  readonly advertisedUrl: string;
}

interface NodeDeps extends Pick<ListenerDeps, "service" | "logger" | "tls" | "metricsText"> {
  readonly addresses: FrontEndAddresses;
}

/** @returns null if the listener is disabled */
export async function listenHttp(
  config: Config,
  name: "http" | "admin",
  { addresses, ...deps }: NodeDeps,
  createServer: (deps: ListenerDeps) => Promise<HttpServer>,
): Promise<HttpListener | null> {
  const endpoint = config[name];
  if (!endpoint?.enabled) return null;
  const server = await createServer({
    ...deps,
    ...originPolicyOf(config),
    address: endpoint.address,
    trustedProxies: config.http.trustedProxies,
    servesConsole: config.http.console,
    timers: systemTimers,
    random: systemRandom,
    httpOf: (nodeId) => addresses.of(nodeId),
    lastHttpOf: (nodeId) => addresses.lastOf(nodeId),
    findHttp: (nodeId) => addresses.find(nodeId),
  });
  const bound = await server.listen().catch(explainAddressError(name));
  const scheme = deps.tls ? "https" : "http";
  return {
    url: `${scheme}://${formatHostPort(bound)}`,
    advertisedUrl: `${scheme}://${advertised(config, endpoint, bound.port)}`,
    reloadTls: (renewed) => server.reloadTls(renewed),
    close: () => server.close(),
  };
}

/** @returns null unless `admin.addr` is set */
export async function listenAdmin(
  config: Config,
  deps: NodeDeps,
  extension?: AdminExtension,
): Promise<HttpListener | null> {
  const listener = await listenHttp(config, "admin", deps, async (common) =>
    (await import("../http/admin-server.ts")).createAdminServer(common, extension),
  );
  if (listener !== null)
    deps.logger.log("info", "admin_listening", "The admin listener is open", { url: listener.url });
  return listener;
}
