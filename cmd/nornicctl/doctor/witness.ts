import type { Config } from "../../../pkg/config/index.ts";
import { ownReport } from "../health-reports.ts";
import { object, show } from "../response-fields.ts";
import { isRunning } from "./data.ts";
import type { Finding } from "./finding.ts";
import { ownEndpoint, probeJson } from "./own-node.ts";
import { toFinding } from "./problems.ts";

/** @returns undefined if neither the settings nor `--endpoint` name a witness */
export async function examineWitness(
  config: Config,
  given: string | undefined,
): Promise<Finding[] | undefined> {
  const name = "witness";
  if (given === undefined && !config.witness) return undefined;
  if (given === undefined && !isRunning(config))
    return [{ name, status: "warn", detail: "is not running", next: "start it" }];
  const endpoint = given ?? (await ownEndpoint(config));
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
