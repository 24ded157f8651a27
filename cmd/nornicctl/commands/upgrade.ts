import type { Client, Json } from "../client.ts";
import { type CommandResult, table } from "../output.ts";
import { list, object, responseResult, show, unexpected } from "../response-fields.ts";
import { inactiveRows } from "./history-status.ts";

/** Exit 2 if a member is not ready to upgrade. */
export async function upgradeStatus(client: Client): Promise<CommandResult> {
  const result = await client.admin("upgrade status");
  if (result.level === result.newest) return toResult(client, result);
  const { replication } = await client.json("/health", { alsoOk: [503] });
  return toResult(client, { ...result, history: object(replication).history });
}

/** Raises the cluster's data format version to the newest that all members support. */
export async function upgradeFinish(client: Client): Promise<CommandResult> {
  const result = await client.admin("finish upgrade");
  const status = toResult(client, result);
  const did = result.raised === true ? "raised" : "unchanged: already raised";
  return { ...status, text: `${did}\n${status.text}` };
}

/** The version of an application's state machine: the one in force, and each member's. */
function versionRows({ version, members }: Json): string[][] {
  if (typeof version !== "number") return [];
  const supported = list(members).map(
    (one) => `${show(one.node)} has ${show(one.newestVersion ?? "unknown")}`,
  );
  return [["state machine version", `${version} (${supported.join(", ")})`]];
}

/** The next step of the rollout of an application's release; undefined if none is in progress. */
function rolloutStep(result: Json): string | undefined {
  if (typeof result.version !== "number") return undefined;
  const members = list(result.members);
  const namesOf = (matches: (member: Json) => boolean): string =>
    members
      .filter(matches)
      .map(({ node }) => show(node))
      .join(", ");
  const silent = namesOf(({ state }) => state === "silent");
  if (silent !== "")
    return `next: start ${silent}; the version rises only when every member answers`;
  const newest = Math.max(...members.map(({ newestVersion }) => Number(newestVersion ?? 0)));
  const old = namesOf(({ newestVersion }) => newestVersion !== newest);
  if (old !== "") return `next: deploy version ${newest} of the application on ${old}`;
  if (result.version < newest) return `next: wait for the leader to raise the version to ${newest}`;
  for (const op of members.flatMap(({ newestCommands }) => newestCommands ?? [])) {
    const lacking = namesOf(
      ({ newestCommands }) => Array.isArray(newestCommands) && !newestCommands.includes(op),
    );
    if (lacking !== "") return `next: deploy the command ${show(op)} on ${lacking}`;
  }
  return undefined;
}

function toResult(client: Client, result: Json): CommandResult {
  const { level, newest } = result;
  if (typeof level !== "number" || typeof newest !== "number") {
    throw unexpected(client, "/admin/upgrade");
  }
  const members = list(result.members);
  const rows = members.map((one) => [one.node, one.newest, one.state].map(show));
  const reasons = members.flatMap(({ node, reason }) =>
    typeof reason === "string" ? [`${show(node)} ${reason}\n`] : [],
  );
  const isReady = members.every(({ state }) => state === "ready");
  const next =
    level === newest
      ? `${rolloutStep(result) ?? "finished: older versions are refused"}\n`
      : isReady
        ? "next: nornicctl upgrade finish; members cannot be downgraded afterwards\n"
        : "next: start the new version on every member; a downgrade is possible until the upgrade is finished\n";
  const text = `${table([["format level", show(level)], ...versionRows(result), ...inactiveRows(result)])}\n${table([["member", "applies up to", "state"], ...rows])}${reasons.join("")}${next}`;
  return responseResult(client, result, text, isReady);
}
