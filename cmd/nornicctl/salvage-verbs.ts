import { stringifyJson } from "../../pkg/base/index.js";
import { EXIT } from "../exit-codes.js";
import { type Answer, bytesText, rangeText, table, timeText } from "./answer.js";
import { type Client, type Json, SLOW_ANSWER_MS_MAX } from "./client.js";
import { list, object, show, unexpected } from "./shown.js";

const HEAD = ["id", "entries", "writes", "size", "set aside", "new primary", "replayed"];

/** Tails of the log that were cut off on the node that answers; exit 2 when one awaits a decision. */
export async function salvageList(client: Client): Promise<Answer> {
  const body = await client.json("/admin/salvage");
  if (!Array.isArray(body.files)) throw unexpected(client, "/admin/salvage");
  const files = list(body.files);
  const open = files.some(({ replayed_at }) => replayed_at === null);
  return {
    exit: open ? EXIT.problemFound : EXIT.ok,
    json: { endpoint: client.endpoint, files: body.files },
    text:
      files.length === 0
        ? "no salvage files\n"
        : table([HEAD, ...files.map(row)]) + files.map(stateText).join(""),
  };
}

/** The log no longer had the first of these writes: a snapshot of the whole state has them. */
function stateText({ id, state }: Json): string {
  if (typeof state !== "string") return "";
  const command = `nornicctl snapshot restore ${state} --data-dir EMPTY_FOLDER`;
  return `${show(id)} lacks the first of these writes; a copy of all that this node held has them: ${command}\n`;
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

export async function salvageShow(client: Client, id: string, page: PageOptions): Promise<Answer> {
  const query = new URLSearchParams();
  if (page.after !== undefined) query.set("after", String(page.after));
  if (page.limit !== undefined) query.set("limit", String(page.limit));
  const body = await client.json(query.size === 0 ? place(id) : `${place(id)}?${query}`);
  const rows = list(body.entries).map(({ index, term, request_id, at, operations }) => [
    show(index),
    show(term),
    show(request_id),
    show(at),
    operations === undefined ? "-" : stringifyJson(operations),
  ]);
  return {
    exit: EXIT.ok,
    json: { endpoint: client.endpoint, ...body },
    text: table([["index", "term", "request", "at", "operations"], ...rows]) + moreText(id, body),
  };
}

/** A node of an earlier release has no paging, and sends no `after`. */
function moreText(id: string, { more, after }: Json): string {
  if (more !== true) return "";
  if (typeof after !== "number") return "there are more; the salvage file on the node has all\n";
  return `next page: nornicctl salvage show ${id} --after ${after}\n`;
}

/** Exit 2 when the state refused some of the writes. */
export async function salvageReplay(client: Client, id: string): Promise<Answer> {
  const ask = { method: "POST", body: {}, answerMsMax: SLOW_ANSWER_MS_MAX } as const;
  const body = await client.json(`${place(id)}/replay`, ask);
  const refused = list(body.refused);
  const counts = `${show(body.applied)} applied, ${show(body.known)} already there, ${refused.length} refused`;
  const rows = refused.map(({ index, code, message }) => [index, code, message].map(show));
  return {
    exit: refused.length === 0 ? EXIT.ok : EXIT.problemFound,
    json: { endpoint: client.endpoint, ...body },
    text: `${counts}\n${table(rows)}`,
  };
}

export async function salvageDiscard(client: Client, id: string): Promise<Answer> {
  const body = await client.json(`${place(id)}/discard`, { method: "POST", body: {} });
  return {
    exit: EXIT.ok,
    json: { endpoint: client.endpoint, ...object(body) },
    text: `${id} is deleted\n`,
  };
}

const place = (id: string) => `/admin/salvage/${encodeURIComponent(id)}`;
