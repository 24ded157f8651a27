import { sh } from "../../../pkg/base/shell.ts";
import type { Client, Json } from "../client.ts";
import { bytesText, type CommandResult, table } from "../output.ts";
import { list, responseResult, show, unexpected } from "../response-fields.ts";

/** The states that need no action. Giving a region up is deliberate. */
const HEALTHY_STATES: ReadonlySet<unknown> = new Set(["streaming", "waiting", "given_up"]);

/** Shows replication to each remote region; exit 2 if one does not receive this region's writes. */
export async function regionStatus(client: Client): Promise<CommandResult> {
  const body = await client.admin("region status");
  if (!Array.isArray(body.regions)) throw unexpected(client, "/admin/region");
  if ("primary_region" in body) return primaryRegionStatus(client, body);
  const regions = list(body.regions);
  const summary = [
    ["region", show(body.region)],
    ["promoted", show(body.promoted)],
    ["strategy", show(body.strategy)],
    ...(body.obstacle === null ? [] : [["obstacle", show(body.obstacle)]]),
  ];
  const rows = [
    ["region", "state", "behind", "bytes", "ms", "received", "missing", "clock", "address"],
    ...regions.map((region) => [
      show(region.region),
      show(region.state),
      show(region.lag_entries),
      typeof region.lag_bytes === "number" ? bytesText(region.lag_bytes) : "-",
      show(region.lag_ms),
      show(region.received),
      show(region.missing),
      region.clock_ahead_ms === 0 ? "ok" : `${Number(region.clock_ahead_ms) / 1_000} s ahead`,
      show(region.address),
    ]),
  ];
  const reasons = regions
    .filter(({ reason }) => typeof reason === "string")
    .map(({ region, reason }) => `${show(region)}: ${show(reason)}\n`);
  const isHealthy =
    body.obstacle === null &&
    regions.every(({ state, differences }) => HEALTHY_STATES.has(state) && !differences);
  const text = `${table(summary)}\n${table(rows)}${reasons.join("")}`;
  return responseResult(client, body, text, isHealthy);
}

function primaryRegionStatus(client: Client, body: Json): CommandResult {
  const regions = list(body.regions);
  const summary = [
    ["primary", show(body.primary_region)],
    ...(body.obstacle === null ? [] : [["obstacle", show(body.obstacle)]]),
  ];
  const rows = regions.map((region) => [
    show(region.region),
    region.state === "asking" ? "unreachable" : show(region.state),
    `${show(region.responding)} of ${show(region.members)}`,
    show(region.lag_entries),
    typeof region.lag_bytes === "number" ? bytesText(region.lag_bytes) : "-",
    show(region.lag_ms),
  ]);
  const head = ["region", "state", "responding", "behind", "bytes", "ms"];
  const isHealthy = body.obstacle === null && regions.every(({ state }) => state !== "asking");
  return responseResult(client, body, `${table(summary)}\n${table([head, ...rows])}`, isHealthy);
}

/**
 * Makes a region the primary one; by default, that of the contacted node. Between active-active
 * regions this is only advisory: the others are not fenced and still accept writes.
 */
export async function regionPromote(client: Client, region?: string): Promise<CommandResult> {
  const result = await client.admin(
    "promote region",
    region === undefined ? undefined : { region },
  );
  if ("primary_region" in result) {
    const verb = result.was === result.promoted ? "is already" : "is now";
    return responseResult(client, result, `${show(result.promoted)} ${verb} the primary region\n`);
  }
  const missing = list(result.missing).map(
    ({ region, missing: count }) => `${show(region)}: ${show(count)} changes are missing here\n`,
  );
  const text = `region ${show(result.promoted)} is promoted, in epoch ${show(result.epoch)}\n`;
  return responseResult(client, result, `${text}${missing.join("")}`);
}

/** Stops retaining changes for a region, and rejects those that it sends. */
export async function regionGiveUp(client: Client, region: string): Promise<CommandResult> {
  const result = await client.admin("give up region", { region });
  return responseResult(client, result, `region ${region} was given up\n`);
}

/** Reverses `region give-up` in every region that responds. */
export async function regionReadmit(client: Client, region: string): Promise<CommandResult> {
  const result = await client.admin("readmit region", { region });
  const unconfirmed = (Array.isArray(result.unconfirmed) ? result.unconfirmed : []).map(
    (other) =>
      `region ${show(other)} did not confirm; if it has given ${region} up too, in "${show(other)}", run ${sh`nornicctl region readmit ${region}`}\n`,
  );
  return responseResult(
    client,
    result,
    `region ${region} is readmitted and will receive the changes it missed\n${unconfirmed.join("")}`,
  );
}

/**
 * Initializes a new region from a restored snapshot of another region: the contacted node keeps the
 * data and replaces the source region's identity with its own.
 */
export async function regionAdopt(client: Client): Promise<CommandResult> {
  const result = await client.admin("adopt region");
  const text = `this copy of region ${show(result.was)} is region ${show(result.region)} now\n`;
  return responseResult(client, result, text);
}
