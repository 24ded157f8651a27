import { isUtf8 } from "node:buffer";
import { commandOf } from "../../../../pkg/backup/entry-codec.ts";
import type { History, Repository } from "../../../../pkg/backup/index.ts";
import { readSegments, requireSegments } from "../../../../pkg/backup/recovery/plan.ts";
import { printable } from "../../../../pkg/base/printable.ts";
import { decodeEnvelope } from "../../../../pkg/replication/command-envelope.ts";
import type { CommandToSql } from "../../../../pkg/replication/ports/command-sql.ts";
import type { Entry } from "../../../../pkg/replication/ports/index.ts";
import { SQLITE_KIND } from "../../../../pkg/wiring/kinds/sqlite.ts";
import { EXIT } from "../../../exit-codes.ts";
import { usageError } from "../../failure.ts";
import { type CommandResult, table, timeText } from "../../output.ts";

/** How much of a command is printed: the characters and lines of text, and the characters of JSON. */
const OPAQUE = { lineChars: 100, lines: 1, jsonChars: 4_096 };
const SQL = { lineChars: 200, lines: 20, jsonChars: 65_536 };

interface CommandQuery {
  readonly url: string;
  readonly history: History;
  /** The name of the kind of state. */
  readonly model: string;
  readonly after: number;
  readonly upTo: number;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly minDeleted?: number | undefined;
  readonly limit: number;
}

interface LoggedCommand {
  readonly position: number;
  readonly time: string;
  readonly command: string;
  /** Only for SQL: the command changed nothing. */
  readonly rejected?: boolean;
}

const shorten = (text: string, max: number): string =>
  text.length > max ? `${text.slice(0, max)}…` : text;

/** Lists the latest commands of an application, including those that it rejected. */
export async function commandLog(
  query: CommandQuery,
  repository: Repository,
): Promise<CommandResult> {
  const { url, history, model, after, upTo, limit } = query;
  const isSqlite = model === SQLITE_KIND.name;
  if (query.minDeleted !== undefined) throw minDeletedError(isSqlite);
  const toSql = isSqlite ? (await SQLITE_KIND.commandRules?.load())?.commandToSql : undefined;
  let found: LoggedCommand[] = [];
  let end = upTo;
  const newestFirst = requireSegments(history, after, upTo).reverse();
  for await (const [content, preceding] of withNext(readSegments(newestFirst, repository))) {
    const { segment, entries } = content;
    const before = preceding?.entries.filter(({ index }) => index < segment.first) ?? [];
    const tail = () => [...before, ...entries].flatMap(asCommand);
    const selected = entries.filter(({ index }) => index > after && index <= end);
    const commands = selected.flatMap(asCommand);
    found = [...commands.flatMap((entry) => describe(entry, query, tail, toSql)), ...found];
    end = segment.first - 1;
    if (found.length > limit) break;
  }
  const more = found.length > limit;
  const transactions = found.slice(more ? found.length - limit : 0);
  const rows = transactions.flatMap(rowsOf);
  const note = more ? "earlier commands are omitted: raise --limit, or pass --until\n" : "";
  const none = `no command matches; the backup ends at position ${history.end.index}, ${timeText(history.end.timeMs)}\n`;
  return {
    exit: EXIT.ok,
    json: { url, timeline: history.id, transactions, more },
    text: found.length === 0 ? none : table([["position", "time", "command"], ...rows]) + note,
  };
}

function minDeletedError(isSqlite: boolean): Error {
  const cause = isSqlite
    ? "the log of a SQLite database holds statements, but not the number of rows that they deleted"
    : "only the application knows what its commands delete";
  const search = isSqlite ? ", and search the output for DELETE or DROP" : "";
  return usageError(
    `--min-deleted needs a graph: ${cause}`,
    `select commands with --since and --until${search}`,
  );
}

/** Pairs each segment with the next one read, in which a command of several entries may begin. */
async function* withNext<T>(items: AsyncIterable<T>): AsyncGenerator<[T, T | undefined]> {
  let current: T | undefined;
  for await (const next of items) {
    if (current !== undefined) yield [current, next];
    current = next;
  }
  if (current !== undefined) yield [current, undefined];
}

function asCommand(entry: Entry): Entry[] {
  const payload = commandOf(entry);
  return payload === undefined ? [] : [{ ...entry, payload }];
}

/** @returns nothing if the command is outside the period of the query */
function describe(
  entry: Entry,
  { since = 0, until = Number.POSITIVE_INFINITY }: CommandQuery,
  tail: () => Entry[],
  toSql: CommandToSql | undefined,
): LoggedCommand[] {
  const { timestampMs, type, data } = decodeEnvelope(entry.payload);
  if (timestampMs < since || timestampMs > until) return [];
  const place = { position: entry.index, time: timeText(timestampMs) };
  if (toSql !== undefined) {
    const { sql, isRejected = false } = toSql(entry, tail);
    return [{ ...place, command: shorten(sql, SQL.jsonChars), rejected: isRejected }];
  }
  const text = isUtf8(data) ? data.toString() : `type ${type}, ${data.length} bytes`;
  return [{ ...place, command: shorten(text, OPAQUE.jsonChars) }];
}

/** SQL takes a row for each line, so that no statement hides behind a long one. */
function rowsOf({ position, time, command, rejected }: LoggedCommand): string[][] {
  const isSql = rejected !== undefined;
  const { lineChars, lines: linesMax } = isSql ? SQL : OPAQUE;
  const lines = isSql ? command.split(/\r?\n/) : [command];
  const shown = lines.slice(0, linesMax).map((line) => printable(shorten(line, lineChars)));
  if (lines.length > linesMax) shown.push("-- further lines are omitted: pass --json");
  if (rejected) shown.unshift("-- rejected, so nothing was changed:");
  return shown.map((line, at) => (at === 0 ? [String(position), time, line] : ["", "", line]));
}
