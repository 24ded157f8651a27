/** Examines the nodes that serve health checks, but no admin API. They need no recovery plan. */

import { DEFAULT_HRANA_ADDRESS } from "../../../pkg/config/address.js";
import type { Config } from "../../../pkg/config/index.js";
import { peekIdentity } from "../../../pkg/data-dir/identity.js";
import { STORED_SQLITE } from "../../../pkg/data-dir/stored-kinds.js";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.js";
import { ownReport } from "../health-reports.js";
import { list, object, show } from "../response-fields.js";
import { isRunning } from "./data.js";
import type { Finding } from "./finding.js";
import { localUrl, ownEndpoint, probeJson } from "./own-node.js";
import { toFinding } from "./problems.js";

/** @returns undefined if neither the settings nor `--endpoint` name a witness */
export async function examineWitness(
  config: Config,
  given: string | undefined,
): Promise<Finding[] | undefined> {
  const name = "witness";
  if (given === undefined && !config.witness) return undefined;
  if (given === undefined && !isRunning(config))
    return [{ name, status: "warn", detail: "is not running", next: "start it" }];
  const endpoint = given ?? ownEndpoint(config);
  if (endpoint === undefined) {
    const next = "run doctor on the pair's nodes, which test their witness";
    return [{ name, status: "warn", detail: "is running, without a fixed HTTP port", next }];
  }
  const own = object((await probeJson(endpoint, "/health")).witness);
  if (own.node_id !== undefined) {
    const detail = `${show(own.node_id)} is running; clusters: ${show(own.clusters)}`;
    return [{ name, status: "ok", detail }, ...(ownReport(own).problems ?? []).map(toFinding)];
  }
  if (!config.witness) return undefined;
  const next = "pass its HTTP address with --endpoint, or restart it";
  return [{ name, status: "unknown", detail: `does not respond at ${endpoint}`, next }];
}

/**
 * Reads the health checks of a single SQLite node from its libSQL listener.
 * @returns undefined for any other node, and for one with an admin listener
 */
export async function examineLibsqlNode(config: Config): Promise<Finding[] | undefined> {
  const { state } = peekIdentity(nodeFileSystem(), config.cluster.dataDir);
  if (state !== STORED_SQLITE.name || config.mode !== "standalone") return undefined;
  if (config.admin !== undefined || !isRunning(config)) return undefined;
  const endpoint = localUrl(config, config.hrana?.address ?? DEFAULT_HRANA_ADDRESS);
  const { failed } = await probeJson(endpoint, "/readyz");
  if (failed === undefined) return undefined;
  const name = "readiness";
  const next = "set admin.addr, so that doctor can list the node's problems";
  const reasons = list(failed).map(({ reason }) => show(reason));
  if (reasons.length > 0) return [{ name, status: "fail", detail: reasons.join("; "), next }];
  // Failing uploads leave the node ready.
  const status = config.backup.url === null ? "warn" : "unknown";
  return [{ name, status, detail: `${endpoint} is ready; nothing else was examined there`, next }];
}
