import { setTimeout as pause } from "node:timers/promises";
import type { AdminArgs, RoutedAction } from "../../../pkg/replication/requests.ts";
import type { Client, Json } from "../client.ts";
import { Failure } from "../failure.ts";
import { type CommandResult, table } from "../output.ts";
import { list, object, responseResult, show, unexpected } from "../response-fields.ts";
import { filesText } from "./files/status.ts";
import { conflictsText } from "./history-status.ts";

const MEMBERS_HEAD = ["member", "address", "role", "healthy", "match", "lag"];
const OPTIONAL_COLUMNS = {
  region: ({ region }: Json) => region,
  application: ({ application }: Json) => object(application).state,
  files: ({ files }: Json) => files && filesText(object(files)),
};

/**
 * Formats the members as a table; empty if there are fewer than `min`.
 * @param columns - further ones, which appear if a member has that field
 */
export function membersText(
  members: readonly Json[],
  min = 1,
  columns: readonly (keyof typeof OPTIONAL_COLUMNS)[] = ["region"],
): string {
  if (members.length < min) return "";
  const optional = columns.filter((name) => members.some((one) => name in one));
  const rows = members
    .toSorted((a, b) => (show(a.id) < show(b.id) ? -1 : 1))
    .map((one) =>
      [
        ...[one.id, one.address, one.role, one.healthy, one.match_index, one.lag],
        ...optional.map((name) => OPTIONAL_COLUMNS[name](one)),
      ].map(show),
    );
  return table([[...MEMBERS_HEAD, ...optional], ...rows]);
}

/** Lists the members as the leader sees them. */
export async function memberList(client: Client): Promise<CommandResult> {
  const cluster = await client.json("/cluster/status");
  if (!Array.isArray(cluster.members)) throw unexpected(client, "/cluster/status");
  const members = list(cluster.members);
  const outage = cluster.leader === null ? "no leader: writes are blocked\n" : "";
  const text = `${membersText(members)}${outage}${conflictsText(cluster)}`;
  return responseResult(client, cluster, text);
}

/**
 * Adds a node to the cluster.
 * @param learner - keep the node a non-voting member instead of promoting it to voter after
 * catch-up
 */
export async function memberAdd(
  client: Client,
  id: string,
  address: string,
  learner: boolean,
): Promise<CommandResult> {
  const body = { node_id: id, address, ...(learner ? { learner } : {}) };
  const then = learner ? "a learner" : "a learner until it has caught up, then a voter";
  const result = await post(client, "add member", body);
  const role = result.stays_learner ? `a learner, because ${show(result.stays_learner)}` : then;
  return changed(client, result, `${id} is a member: ${role}`);
}

export function memberRemove(client: Client, id: string): Promise<CommandResult> {
  const text = `${id} is removed; its process can be stopped`;
  return runAdminCommand(client, "remove member", { node_id: id }, text);
}

export function memberPromote(client: Client, id: string): Promise<CommandResult> {
  const text = `${id} becomes a voter once it has caught up`;
  return runAdminCommand(client, "promote member", { node_id: id }, text);
}

export function memberDemote(client: Client, id: string): Promise<CommandResult> {
  return runAdminCommand(client, "demote member", { node_id: id }, `${id} is a learner`);
}

/** Replaces a running node's data with another node's snapshot. Its log and vote are kept. */
export async function reseed(client: Client, id: string): Promise<CommandResult> {
  const result = await client.admin("reseed", { node_id: id });
  const text = `${id} was reseeded from a snapshot at index ${show(result.index)}\n`;
  return responseResult(client, result, text);
}

const AFTER_KEEP: Json = {
  equal: "all replicas are equal",
  different:
    "the replicas differ again\nnext: make apply deterministic or stop the writes, then repeat the command",
  unknown: "not all replicas could be compared\nnext: run nornicctl verify when all are back",
};

/** Replaces the replicas that differ from `id`; exit 2 unless all are equal afterwards. */
export async function keepReplica(client: Client, id: string): Promise<CommandResult> {
  const body = await client.admin("keep replica", { node_id: id });
  if (!Array.isArray(body.replaced)) throw unexpected(client, "/admin/verify/keep");
  const replaced =
    body.replaced.length === 0
      ? "nothing"
      : `${body.replaced.join(", ")} (old data: nornicctl set-aside list)`;
  const text = `kept ${id}, replaced ${replaced}\n${AFTER_KEEP[String(body.result)]}\n`;
  return responseResult(client, body, text, body.result === "equal");
}

/**
 * Transfers leadership to another member.
 * @param target - the new leader; defaults to the most up-to-date member
 */
export async function transferLeader(
  client: Client,
  target: string | undefined,
): Promise<CommandResult> {
  const response = post(client, "transfer leadership", { target });
  const result = await response.catch(async (error: unknown) => {
    if (!(error instanceof Failure) || error.code !== "CONFLICT") throw error;
    const { leader } = await client.json("/cluster/status");
    if (target === undefined || object(leader).id !== target) throw error;
    return { successor: target };
  });
  return withLeader(client, result);
}

export async function stepDown(client: Client): Promise<CommandResult> {
  return withLeader(client, await post(client, "step down", {}));
}

async function runAdminCommand<Action extends RoutedAction>(
  client: Client,
  action: Action,
  args: AdminArgs<Action>,
  done: string,
): Promise<CommandResult> {
  return changed(client, await post(client, action, args), done);
}

function changed(client: Client, result: Json, done: string): CommandResult {
  const text = `${done} (index ${show(result.index)}, term ${show(result.term)})\n`;
  return responseResult(client, result, text);
}

/** Maximum number of polls for the new leader, which is normally elected within about 1 s. */
const POLLS_MAX = 25;
const POLL_INTERVAL_MS = 200;

async function withLeader(client: Client, result: Json): Promise<CommandResult> {
  const status = await statusAfterMove(client, result.successor);
  const { id } = object(status.leader);
  const { state, failures, problem } = object(
    list(status.members).find((one) => one.id === id)?.application,
  );
  const obstacle = state === "no_command" ? "it has no command" : Number(failures) > 0 && problem;
  const text =
    id === undefined
      ? "the leader stepped down, and no successor is known yet: nornicctl status"
      : `${show(id)} is leader now`;
  const warning = obstacle
    ? `, but the application is not ready there: ${show(obstacle)}\nnext: nornicctl status`
    : "";
  return responseResult(
    client,
    { ...result, leader: status.leader ?? null },
    `${text}${warning}\n`,
  );
}

/** @returns undefined if no leader is known */
export async function leaderOf(client: Client, successor: unknown): Promise<Json | undefined> {
  const { leader } = await statusAfterMove(client, successor);
  return leader ? object(leader) : undefined;
}

/**
 * Polls until the contacted node knows the new leader; a follower may still report the previous
 * one.
 * @param successor - the intended leader; another member may win the election
 */
async function statusAfterMove(client: Client, successor: unknown): Promise<Json> {
  for (let polls = 1; ; polls += 1) {
    const status = await client.json("/cluster/status");
    const { id } = object(status.leader);
    const isNew = id !== undefined && (successor === undefined || id === successor);
    if (isNew || polls >= POLLS_MAX) return status;
    await pause(POLL_INTERVAL_MS);
  }
}

async function post<Action extends RoutedAction>(
  client: Client,
  action: Action,
  args: AdminArgs<Action>,
): Promise<Json> {
  try {
    return await client.admin(action, args);
  } catch (error) {
    if (!(error instanceof Failure) || error.code !== "COMMIT_UNKNOWN") throw error;
    const next = "check whether it took effect before you retry: nornicctl member list";
    throw new Failure(error.exit, error.code, error.message, next, { cause: error });
  }
}
