import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { closeAllInOrder } from "../../base/index.ts";
import { type Config, formatHostPort, loadConfig } from "../../config/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { FUNCTION, misplaced, STRING } from "../../replication/options/rules.ts";
import type { WithAnyLogger } from "../../runtime/index.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import type { CreateReplicatorOptions } from "../../wiring/replicator-options.ts";
import { ConfigFileCheck } from "../../wiring/settings/config-file-check.ts";
import {
  type ConfigSources,
  loadSources,
  type NodeArguments,
  type NodeConfig,
  type NodeSource,
  readArguments,
  warnOfUnused,
} from "../../wiring/settings/config-sources.ts";
import { secretDigests, watchSecretFiles } from "../../wiring/settings/secret-files.ts";
import type { ResolverOption } from "../service/resolver-option.ts";
import { Graph } from "./graph.ts";

export interface OpenGraphOptions extends ConfigSources, CreateReplicatorOptions, ResolverOption {
  /**
   * The data directory; created if missing. If undefined, or with `env`, it defaults to
   * `NORNICDB_DATA_DIR`, then `./data`. Without either key the graph is temporary: `close` deletes it.
   */
  readonly dataDir?: string | undefined;
  /**
   * Also serve Bolt for Neo4j drivers at this address, such as `127.0.0.1:7687`. Port 0 selects a
   * free port; see `Graph.boltUrl`. The `auth` and `tls.*` settings apply.
   */
  readonly bolt?: string | undefined;
}

type Options = WithAnyLogger<OpenGraphOptions>;
type OwnOptions = Pick<OpenGraphOptions, "bolt" | "resolver"> & { readonly storage?: never };
type Arguments = NodeArguments & OwnOptions;

/**
 * Opens a graph in this process. A cluster may not have a leader yet when it resolves; see `ready`.
 * @throws ConfigError for invalid settings; ReplicationError or StateMachineError if the data
 * directory is in use or unreadable
 * @example
 * ```ts
 * import { openGraph } from "nornic-replication";
 *
 * const graph = await openGraph({ env: process.env });
 * await graph.ready();
 * await graph.put("ada", { labels: ["Person"], properties: { name: "Ada" } });
 * console.log((await graph.query("MATCH (p:Person) RETURN p.name AS name")).records);
 * await graph.close();
 * ```
 */
export function openGraph(source: NodeSource<Options>, options?: Options): Promise<Graph>;
// A separate signature, so that a path which may be undefined does not compile.
export function openGraph(options?: Options): Promise<Graph>;
export async function openGraph(...given: unknown[]): Promise<Graph> {
  const options = readArguments<OwnOptions>(given[0], given[1], {
    bolt: STRING,
    resolver: FUNCTION,
    storage: misplaced("passed to openReplicator; openGraph takes dataDir and resolver"),
  });
  const { config, env, dataDir, settings = {}, logger } = options;
  // A key without a value comes from an unset variable, and its graph is meant to be kept.
  if (config || "env" in options || "dataDir" in options || "data_dir" in settings) {
    if ((config ?? env ?? dataDir ?? settings.data_dir) === undefined) {
      const text =
        "dataDir is undefined, so the graph is kept in ./data; for a temporary graph, omit dataDir and env";
      logger.log("warn", "configuration_doubtful", text);
    }
    return open(options, []);
  }
  if (given.length > 0 && !given[0]) {
    const hint = "pass the directory; for a temporary graph, pass {} or no argument";
    const message = "the graph was not opened, because its data directory is undefined or empty";
    throw new ReplicationError("INVALID", message, { field: "dataDir", hint });
  }
  const isMember = (settings["cluster.mode"] ?? "standalone") !== "standalone";
  if (isMember || "cluster.data_dir" in settings) {
    const message =
      "the graph was not opened: without dataDir it would be temporary, and close() would delete its part of the cluster's data";
    throw new ReplicationError("INVALID", message, { field: "dataDir", hint: "pass dataDir" });
  }
  const directory = mkdtempSync(join(tmpdir(), "nornic-"));
  const remove = () => rmSync(directory, { recursive: true, force: true });
  try {
    return await open({ ...options, dataDir: directory }, [remove]);
  } catch (error) {
    remove();
    throw error;
  }
}

async function open(options: Arguments, afterClose: readonly (() => void)[]): Promise<Graph> {
  const { bolt, logger, network, metrics, limits, resolver } = options;
  const served = bolt === undefined ? {} : { "bolt.enabled": true, "bolt.addr": bolt };
  const loaded = loadSources({ ...options, settings: { ...options.settings, ...served } });
  if (loaded.config.witness) {
    const text = "witness: has no effect on openGraph; run a witness with nornicd --witness";
    logger.log("warn", "configuration_doubtful", text);
  }
  const config = withRequestedListeners(loaded);
  if (!config.http.enabled && config.admin === undefined) {
    const reason = "nothing serves HTTP; set NORNICDB_HTTP_ADDR or NORNICDB_ADMIN_ADDR";
    warnOfUnused(loaded, /^http\.(console|advertise_addr|trusted_proxies)/, reason, options);
  }
  // Loaded on demand: an application with its own state machine does not need the database.
  const { startServer } = await import("../server/server.ts");
  const conversions = await import("./conversions.ts");
  const digests = secretDigests(config);
  const configFile = new ConfigFileCheck(config, systemClock);
  const server = await startServer(config, logger, {
    metrics,
    limits,
    network,
    resolver,
    isEmbedded: true,
    routesDrivers: bolt === undefined,
  });
  const reloadTokens = (): boolean => server.reloadTokens(config);
  const watching = { logger, timers: systemTimers, digests, reloadTokens };
  const watcher = watchSecretFiles(config, watching, () => server.reload(config));
  server.reportProblems?.(watcher.problems);
  server.reportProblems?.(configFile.problems);
  const close = () => closeAllInOrder([() => watcher.close(), () => server.close(), ...afterClose]);
  return new Graph({ ...server, conversions, close, logger, timers: systemTimers });
}

/**
 * Returns the configuration with HTTP and Bolt disabled unless their `enabled` or `addr` setting
 * was given explicitly. The standalone server, nornicd, does not have this restriction.
 */
function withRequestedListeners({ config, origins }: NodeConfig): Config {
  const isRequested = (name: "http" | "bolt"): boolean =>
    origins
      ? (["enabled", "addr"] as const).some(
          (key) => origins.get(`${name}.${key}`)?.source !== "default",
        )
      : formatHostPort(config[name].address) !== formatHostPort(loadConfig().config[name].address);
  const isEnabled = (name: "http" | "bolt"): boolean => config[name].enabled && isRequested(name);
  return {
    ...config,
    witness: false,
    http: { ...config.http, enabled: isEnabled("http") },
    bolt: { ...config.bolt, enabled: isEnabled("bolt") },
  };
}
