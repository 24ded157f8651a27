import { sh } from "../../../pkg/base/shell.ts";
import type { Client, Json } from "../client.ts";
import { ownReport } from "../health-reports.ts";
import { type CommandResult, timeText } from "../output.ts";
import { list, object, responseResult, show } from "../response-fields.ts";
import { leaderOf } from "./member.ts";

export interface PromoteOptions {
  /** Promote even if acknowledged writes may be lost. */
  readonly force?: boolean;
  /** The operator asserts that the old primary and all other standbys are stopped. */
  readonly othersStopped?: boolean;
}

/** Promotes the contacted node to primary. */
export async function promote(client: Client, options: PromoteOptions): Promise<CommandResult> {
  const body = { force: options.force, others_stopped: options.othersStopped };
  const result = await client.admin("promote", body);
  const already = result.already === true ? "already " : "";
  const text = `this node is ${already}primary, in epoch ${show(result.term)}`;
  return responseResult(client, result, `${text}${await syncModeNote(client)}\n`);
}

/** A promotion succeeds without a standby, but `sync` accepts no write then. */
async function syncModeNote(client: Client): Promise<string> {
  const health: Json = await client.json("/health", { alsoOk: [503] }).catch(() => ({}));
  const found = ownReport(object(health.replication)).problems?.find(
    ({ code }) => code === "no_standby",
  );
  if (found === undefined) return "";
  return `\nwrites are refused while ${show(found.cause)}\nnext: ${show(found.remedy.text)}`;
}

/**
 * Moves the primary role to a standby without losing writes.
 * @param target - the new primary; defaults to the most up-to-date standby
 */
export async function switchOver(
  client: Client,
  target: string | undefined,
): Promise<CommandResult> {
  const result = await client.admin("switch over", { target });
  const primary = await leaderOf(client, result.successor);
  const text =
    primary === undefined
      ? "the role was handed over, and no primary is known yet: nornicctl status"
      : `${show(primary.id)} is primary now`;
  return responseResult(client, { ...result, primary: primary?.id ?? null }, `${text}\n`);
}

/** Pauses automatic failover for a duration; exit 2 unless every node acknowledged it. */
export async function failoverPause(client: Client, forMs: number): Promise<CommandResult> {
  const result = await client.admin("pause failover", { for_ms: forMs });
  const until = typeof result.until === "number" ? timeText(result.until) : show(result.until);
  return broadcastResult(client, result, `automatic failover is paused until ${until}`, "pause");
}

export async function failoverResume(client: Client): Promise<CommandResult> {
  const result = await client.admin("resume failover");
  return broadcastResult(client, result, "automatic failover is resumed", "resume");
}

function broadcastResult(
  client: Client,
  result: Json,
  text: string,
  subcommand: string,
): CommandResult {
  const failed = list(result.failed);
  const lines = failed.map(
    ({ node, reason }) =>
      `failed on ${show(node)}: ${show(reason)}\nnext: ${sh`nornicctl failover ${subcommand}`}, once it is reachable\n`,
  );
  return responseResult(client, result, `${text}\n${lines.join("")}`, failed.length === 0);
}
