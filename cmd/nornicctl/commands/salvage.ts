import { stringifyJson } from "../../../pkg/base/index.ts";
import { sh } from "../../../pkg/base/shell.ts";
import type { Client, Json } from "../client.ts";
import { bytesText, type CommandResult, rangeText, table, timeText } from "../output.ts";
import { list, responseResult, show, unexpected } from "../response-fields.ts";

const HEAD = ["id", "entries", "writes", "size", "salvaged", "new primary", "replayed"];

/**
 * Lists the contacted node's salvage files, which hold unreplicated writes truncated from its log
 * after a failover; exit 2 if a file is pending.
 */
export async function salvageList(client: Client): Promise<CommandResult> {
  const body = await client.admin("list salvage");
  if (!Array.isArray(body.files)) throw unexpected(client, "/admin/salvage");
  const files = list(body.files);
  const open = files.filter(isPending);
  const text =
    files.length === 0
      ? "no salvage files\n"
      : table([HEAD, ...files.map(row)]) + files.map(stateText).join("");
  return responseResult(
    client,
    { files: body.files },
    text + open.map(nextText).join(""),
    open.length === 0,
  );
}

/** Whether a file has writes that were not recovered. */
export function isPending({ pending }: Json): boolean {
  return Boolean(pending);
}

function nextText({ id, recovery, refused_count: refused }: Json): string {
  const result = refused ? `the replay has refused ${show(refused)} of its writes; ` : "";
  const review = recovery === "script" ? "script" : "show";
  return `${show(id)} is pending: ${result}review it with ${sh`nornicctl salvage ${review} ${show(id)}`}\n`;
}

/**
 * Says where to find the earliest unreplicated writes if they were already compacted out of the
 * log, or returns "". A pair saves a snapshot with the salvage file, and a rejoin keeps the data.
 */
export function stateText({ id, state, compacted }: Json): string {
  if (compacted !== undefined)
    return `${show(id)} lacks the writes in ${show(compacted)} earlier entries, which were compacted; the data of this node's rejoin has their result: nornicctl set-aside list\n`;
  if (typeof state !== "string") return "";
  const command = sh`nornicctl snapshot restore ${state} --data-dir EMPTY_FOLDER`;
  return `${show(id)} lacks the earliest of these writes; this node's salvaged snapshot has them: ${command}\n`;
}

function row(file: Json): readonly string[] {
  return [
    show(file.id),
    rangeText(file.first, file.last),
    show(file.commands),
    typeof file.size_bytes === "number" ? bytesText(file.size_bytes) : "-",
    when(file.at),
    `${show(file.primary)}, epoch ${show(file.epoch)}`,
    when(file.replayed_at),
  ];
}

const when = (at: unknown) => (typeof at === "number" ? timeText(at) : "-");

export interface PageOptions {
  readonly after?: number;
  readonly limit?: number;
}

export async function salvageShow(
  client: Client,
  id: string,
  page: PageOptions,
): Promise<CommandResult> {
  const body = await client.admin("show salvage", { id, after: page.after, limit: page.limit });
  const refusals = new Map(list(body.refused).map(({ index, message }) => [index, message]));
  const rows = list(body.entries).flatMap((entry) => {
    const { index, term, request_id, at, rejected } = entry;
    const [first, ...rest] = operationLines(entry);
    if (refusals.has(index)) rest.push(`the replay refused it: ${show(refusals.get(index))}`);
    return [
      [...[index, term, request_id, at].map(show), `${rejected ? "had no effect: " : ""}${first}`],
      ...rest.map((line) => ["", "", "", "", line]),
    ];
  });
  const text =
    table([["index", "term", "request", "at", "operations"], ...rows]) + moreText(id, body);
  return responseResult(client, body, text);
}

function operationLines({ operations, sql, text, type, data }: Json): string[] {
  if (typeof sql === "string") return sql.replaceAll("\t", "  ").split(/\r?\n/).map(show);
  if (operations !== undefined) return [stringifyJson(operations)];
  return [`type ${show(type)}: ${text === undefined ? `base64 ${show(data)}` : show(text)}`];
}

/**
 * Returns the line that says how to fetch the next page, or "" on the last page. Nodes of older
 * releases send no `after` cursor; the line then only says that the list is truncated.
 */
function moreText(id: string, { more, after }: Json): string {
  if (more !== true) return "";
  if (typeof after !== "number")
    return "the list is truncated; the salvage file on the node has all writes\n";
  return `next page: ${sh`nornicctl salvage show ${id} --after ${after}`}\n`;
}

/** Exit 2 if the state machine rejects any of the replayed writes. */
export async function salvageReplay(
  client: Client,
  id: string,
  { force }: { readonly force?: boolean },
): Promise<CommandResult> {
  const body = await client.admin("replay salvage", { id, force });
  const refused = list(body.refused);
  const counts = `${show(body.applied)} applied, ${show(body.known)} already there, ${show(body.refused_count ?? refused.length)} refused`;
  const rows = refused.map(({ index, code, message }) => [index, code, message].map(show));
  return responseResult(client, body, `${counts}\n${table(rows)}`, refused.length === 0);
}

export async function salvageDiscard(client: Client, id: string): Promise<CommandResult> {
  const body = await client.admin("discard salvage", { id });
  return responseResult(client, body, `${id} is deleted\n`);
}
