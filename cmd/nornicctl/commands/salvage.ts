import { stringifyJson } from "../../../pkg/base/index.js";
import type { Client, Json } from "../client.js";
import { bytesText, type CommandResult, rangeText, table, timeText } from "../output.js";
import { list, responseResult, show, unexpected } from "../response-fields.js";

const HEAD = ["id", "entries", "writes", "size", "salvaged", "new primary", "replayed"];

/**
 * Lists the contacted node's salvage files, which hold unreplicated writes truncated from its log
 * after a failover; exit 2 if a file has not been replayed.
 */
export async function salvageList(client: Client): Promise<CommandResult> {
  const body = await client.admin("list salvage");
  if (!Array.isArray(body.files)) throw unexpected(client, "/admin/salvage");
  const files = list(body.files);
  const open = files.some(({ replayed_at }) => replayed_at === null);
  const text =
    files.length === 0
      ? "no salvage files\n"
      : table([HEAD, ...files.map(row)]) + files.map(stateText).join("");
  return responseResult(client, { files: body.files }, text, !open);
}

/**
 * Returns the hint for restoring the snapshot saved with a salvage file, or "" if there is none. A
 * snapshot is saved when the earliest unreplicated writes were already compacted out of the log.
 */
function stateText({ id, state }: Json): string {
  if (typeof state !== "string") return "";
  const command = `nornicctl snapshot restore ${state} --data-dir EMPTY_FOLDER`;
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
  const rows = list(body.entries).map(({ index, term, request_id, at, operations }) => [
    show(index),
    show(term),
    show(request_id),
    show(at),
    operations === undefined ? "-" : stringifyJson(operations),
  ]);
  const text =
    table([["index", "term", "request", "at", "operations"], ...rows]) + moreText(id, body);
  return responseResult(client, body, text);
}

/**
 * Returns the line that says how to fetch the next page, or "" on the last page. Nodes of older
 * releases send no `after` cursor; the line then only says that the list is truncated.
 */
function moreText(id: string, { more, after }: Json): string {
  if (more !== true) return "";
  if (typeof after !== "number")
    return "the list is truncated; the salvage file on the node has all writes\n";
  return `next page: nornicctl salvage show ${id} --after ${after}\n`;
}

/** Exit 2 if the state machine rejects any of the replayed writes. */
export async function salvageReplay(client: Client, id: string): Promise<CommandResult> {
  const body = await client.admin("replay salvage", { id });
  const refused = list(body.refused);
  const counts = `${show(body.applied)} applied, ${show(body.known)} already there, ${refused.length} refused`;
  const rows = refused.map(({ index, code, message }) => [index, code, message].map(show));
  return responseResult(client, body, `${counts}\n${table(rows)}`, refused.length === 0);
}

export async function salvageDiscard(client: Client, id: string): Promise<CommandResult> {
  const body = await client.admin("discard salvage", { id });
  return responseResult(client, body, `${id} is deleted\n`);
}
