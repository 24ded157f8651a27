/** Finds the node that runs on this machine's data directory, through the socket there. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Config, ConfigError } from "../../pkg/config/index.ts";
import { FILES, localSocket } from "../../pkg/data-dir/layout.ts";
import { connectLocal } from "../../pkg/runtime/node/local-socket.ts";
import { loadApplicationSettings } from "../../pkg/wiring/settings/application-settings.ts";
import { DEFAULT_PORT, type LocalOptions, SOCKET_SCHEME } from "./endpoint.ts";
import type { Io } from "./io.ts";

const endpointOf = (config: Config): string => SOCKET_SCHEME + resolve(localSocket(config));

/** @returns undefined unless a node accepts connections on the socket */
export async function socketEndpoint(config: Config): Promise<string | undefined> {
  const socket = await connectLocal(localSocket(config)).catch(() => undefined);
  socket?.destroy();
  return socket && endpointOf(config);
}

/** @returns undefined if the command should use `NORNICDB_ENDPOINT` or the default address */
export async function localEndpoint(
  { config: file, dataDir, usesOnlySocket }: LocalOptions,
  env: Io["env"],
): Promise<string | undefined> {
  let config: Config;
  try {
    const flags = { "data-dir": dataDir };
    ({ config } = loadApplicationSettings({ env, file, flags, isCommand: true }));
  } catch (error) {
    // A caller that may use the node's address need not be able to read its secrets.
    if (error instanceof ConfigError && !usesOnlySocket) return undefined;
    throw error;
  }
  if (usesOnlySocket || isApplicationElsewhere(config, env)) return endpointOf(config);
  return socketEndpoint(config);
}

/** While such a node is stopped, whatever responds at the default address is another one. */
function isApplicationElsewhere(
  { sqliteFile, files, admin, cluster }: Config,
  env: Io["env"],
): boolean {
  return (
    (sqliteFile ?? files) !== undefined &&
    env.NORNICDB_ENDPOINT === undefined &&
    admin?.address.port !== DEFAULT_PORT &&
    existsSync(join(cluster.dataDir, FILES.identity))
  );
}
