import { isUtf8 } from "node:buffer";
import { commandOf } from "../../../../pkg/backup/entry-codec.js";
import type { History, Repository } from "../../../../pkg/backup/index.js";
import { readSegments, requireSegments } from "../../../../pkg/backup/recovery/plan.js";
import { decodeEnvelope } from "../../../../pkg/replication/command-envelope.js";
import { EXIT } from "../../../exit-codes.js";
import { usageError } from "../../failure.js";
import { type CommandResult, table, timeText } from "../../output.js";
import { printable } from "../../printable.js";

const TEXT_CHARS_MAX = 100;
const JSON_CHARS_MAX = 4_096;

interface CommandQuery {
  readonly url: string;
  readonly history: History;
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
}

const shorten = (text: string, max: number): string =>
  text.length > max ? `${text.slice(0, max)}…` : text;

/** Lists the latest commands of an application, including those that it rejected. */
export async function commandLog(
  query: CommandQuery,
  repository: Repository,
): Promise<CommandResult> {
  const { url, history, after, upTo, since = 0, until = Number.POSITIVE_INFINITY, limit } = query;
  if (query.minDeleted !== undefined) {
    const cause =
      "--min-deleted needs a graph: only the application knows what its commands delete";
    throw usageError(cause, "select commands with --since and --until");
  }
  let found: LoggedCommand[] = [];
  let end = upTo;
  const newestFirst = requireSegments(history, after, upTo).reverse();
  for await (const { segment, entries } of readSegments(newestFirst, repository)) {
    const earlier = entries.flatMap((entry): LoggedCommand[] => {
      const payload = entry.index > after && entry.index <= end ? commandOf(entry) : undefined;
      if (payload === undefined) return [];
      const { timestampMs, type, data } = decodeEnvelope(payload);
      if (timestampMs < since || timestampMs > until) return [];
      const text = isUtf8(data) ? data.toString() : `type ${type}, ${data.length} bytes`;
      return [
        {
          position: entry.index,
          time: timeText(timestampMs),
          command: shorten(text, JSON_CHARS_MAX),
        },
      ];
    });
    found = [...earlier, ...found];
    end = segment.first - 1;
    if (found.length > limit) break;
  }
  const more = found.length > limit;
  const transactions = found.slice(more ? found.length - limit : 0);
  const rows = transactions.map(({ position, time, command }) => [
    String(position),
    time,
    printable(shorten(command, TEXT_CHARS_MAX)),
  ]);
  const note = more ? "earlier commands are omitted: raise --limit, or pass --until\n" : "";
  const none = `no command matches; the backup ends at position ${history.end.index}, ${timeText(history.end.timeMs)}\n`;
  return {
    exit: EXIT.ok,
    json: { url, timeline: history.id, transactions, more },
    text: found.length === 0 ? none : table([["position", "time", "command"], ...rows]) + note,
  };
}
