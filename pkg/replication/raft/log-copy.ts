/** Copies the end of a running survivor's log to the stopped node on which a recovery runs. */

import type { JsonValue, LogIndex, Position } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand } from "../mode/mode.ts";
import { type Entry, type LogStore, NAMED_KINDS } from "../ports/index.ts";
import { PayloadFields } from "../wire/index.ts";

const PAGE_ENTRIES = 4_096;
/** A larger entry is sent alone. */
const PAGE_BYTES = 1024 * 1024;

/** Requests the next page of the entries from `after` up to `last`. */
export function entriesRequest(after: Position, last: Position): AdminCommand {
  return { action: "log entries", args: { after: { ...after }, last: { ...last } } };
}

/** @throws ReplicationError `CONFLICT` unless the log has both positions of the request */
export function serveEntries(
  log: Pick<LogStore, "termAt" | "read">,
  args: AdminCommand["args"],
): JsonValue {
  const fields = new PayloadFields(args, "log entries");
  const after = fields.position("after");
  const last = fields.position("last");
  if (after.index >= last.index) throw fields.bad("last", "a later position than after");
  if ([after, last].some(({ index, term }) => log.termAt(index) !== term))
    throw new ReplicationError("CONFLICT", `its log does not continue at entry ${after.index + 1}`);
  const end = Math.min(last.index, after.index + PAGE_ENTRIES) as LogIndex;
  const entries = log.read((after.index + 1) as LogIndex, end, PAGE_BYTES);
  return {
    entries: entries.map(({ term, kind, payload }) => ({
      term,
      kind,
      base64: Buffer.from(payload).toString("base64"),
    })),
  };
}

/** @throws ReplicationError `INVALID` naming the field */
export function decodeEntries(response: JsonValue, after: Position): Entry[] {
  const page = new PayloadFields(response, "log entries");
  const entries = page.list("entries", PAGE_ENTRIES);
  if (entries.length === 0) throw page.bad("entries", "a list that is not empty");
  return entries.map((value, at) => {
    const fields = new PayloadFields(value, "entries");
    return {
      payload: Buffer.from(fields.text("base64", Number.POSITIVE_INFINITY), "base64"),
      index: (after.index + 1 + at) as LogIndex,
      term: fields.term("term"),
      kind: fields.oneOf("kind", ["command", ...NAMED_KINDS]),
    };
  });
}
