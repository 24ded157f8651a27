import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { closeAllInOrder } from "../base/index.js";
import type { Config, LoadedConfig } from "../config/index.js";
import {
  type Logger,
  type Network,
  silentLogger,
  toLogger,
  type WithAnyLogger,
} from "../runtime/index.js";
import {
  type ConfigSources,
  loadSources,
  warn,
  warnOfUnused,
} from "../wiring/settings/config-sources.js";
import { Graph, loadConversions } from "./graph.js";

export interface OpenGraphOptions extends ConfigSources {
  /**
   * The data directory; created if missing. With `env` it defaults to `NORNICDB_DATA_DIR`, then
   * `./data`. Without either option the graph is temporary: `close` deletes it.
   */
  readonly dataDir?: string | undefined;
  /**
   * Also serve Bolt for Neo4j drivers at this address, such as `127.0.0.1:7687`. Port 0 selects a
   * free port; see `Graph.boltUrl`. The `auth` and `tls.*` settings apply.
   */
  readonly bolt?: string | undefined;
  /**
   * Without a logger, configuration warnings become process warnings and nothing else is logged.
   */
  readonly logger?: Logger | undefined;
  /** A custom transport between the members of a cluster, used instead of TCP. */
  readonly network?: Network | undefined;
}

/**
 * Opens a graph in this process. It is ready when the promise resolves.
 * @throws ConfigError for invalid settings; ReplicationError or StateMachineError if the data
 * directory is in use or unreadable
 */
export async function openGraph(
  source: string | WithAnyLogger<OpenGraphOptions> = {},
): Promise<Graph> {
  const given = typeof source === "string" ? { dataDir: source } : source;
  const named = Object.entries(given).find(([name]) => /^data_?dir$/i.test(name));
  const options = { ...given, dataDir: named?.[1] as string, logger: toLogger(given.logger) };
  if ((named ?? options.env ?? options.settings?.data_dir) !== undefined) return open(options, []);
  const directory = mkdtempSync(join(tmpdir(), "nornic-"));
  const remove = () => rmSync(directory, { recursive: true, force: true });
  try {
    return await open({ ...options, dataDir: directory }, [remove]);
  } catch (error) {
    remove();
    throw error;
  }
}

async function open(
  { bolt, logger, network, ...sources }: OpenGraphOptions,
  afterClose: readonly (() => void)[],
): Promise<Graph> {
  const served = bolt === undefined ? {} : { "bolt.enabled": true, "bolt.addr": bolt };
  const loaded = loadSources({ ...sources, settings: { ...sources.settings, ...served } }, logger);
  if (loaded.config.witness) {
    const text = "witness: has no effect on openGraph; run a witness with nornicd --witness";
    warn(logger, "configuration_doubtful", text);
  }
  const config = withRequestedListeners(loaded);
  if (!config.http.enabled && config.admin === undefined) {
    const reason = "nothing serves HTTP; set NORNICDB_HTTP_ADDR or NORNICDB_ADMIN_ADDR";
    warnOfUnused(loaded, /^http\.(console|advertise_addr|trusted_proxies)/, reason, logger);
  }
  // Loaded on demand: an application with its own state machine does not need the database.
  const { startServer } = await import("../server/server.js");
  const conversions = await loadConversions();
  const server = await startServer(config, logger ?? silentLogger, {
    network,
    isEmbedded: true,
    routesDrivers: bolt === undefined,
  });
  const close = () => closeAllInOrder([() => server.close(), ...afterClose]);
  return new Graph({ ...server, conversions, close });
}

/**
 * Returns the configuration with HTTP and Bolt disabled unless their `enabled` or `addr` setting
 * was given explicitly. The standalone server, nornicd, does not have this restriction.
 */
function withRequestedListeners({ config, origins }: LoadedConfig): Config {
  const isEnabled = (name: "http" | "bolt") =>
    config[name].enabled &&
    (["enabled", "addr"] as const).some(
      (key) => origins.get(`${name}.${key}`)?.source !== "default",
    );
  return {
    ...config,
    witness: false,
    http: { ...config.http, enabled: isEnabled("http") },
    bolt: { ...config.bolt, enabled: isEnabled("bolt") },
  };
}
