import { systemRandom } from "../../runtime/node/random.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import { Authenticator } from "../auth/authentication.ts";
import { type AdminExtension, createAdminServer } from "../http/admin-server.ts";
import type { HttpServer, ListenerDeps } from "../http/listener.ts";

type LocalServerDeps = Required<
  Pick<ListenerDeps, "service" | "logger" | "metricsText" | "httpOf">
>;

/**
 * Creates the server for the socket in the data directory. It asks for no credentials, because
 * a user who can open that socket can also change the node's files.
 */
export function createLocalServer(
  { service, logger, metricsText, httpOf }: LocalServerDeps,
  extension: AdminExtension | undefined,
): Promise<HttpServer> {
  const { audit, nodeId } = service;
  const deps = {
    service,
    logger,
    metricsText,
    httpOf,
    authenticator: new Authenticator({ kind: "none" }, systemClock, { logger, audit, nodeId }),
    // It never listens.
    address: { host: "localhost", port: 0 },
    timers: systemTimers,
    random: systemRandom,
    intercept: extension?.local?.intercept,
  };
  return createAdminServer(deps, extension && { ...extension, ...extension.local });
}
