import type { JsonValue } from "../../base/index.ts";
import type { PeerPayload } from "../../replication/ports/index.ts";
import { ByteCursor } from "./byte-cursor.ts";
import { type ByteWriter, quote } from "./byte-writer.ts";
import { CodecError } from "./codec-error.ts";
import { MessageType } from "./codes.ts";
import { canonicalCommand, skipCanonicalCommand } from "./command.ts";
import { type ExactValue, parseExact } from "./exact-json.ts";
import { literal } from "./literal.ts";
import type { AppendEntries, LogEntry, WALBatch, WALEntry } from "./messages.ts";
import { toSafeJson } from "./open-json.ts";
import {
  foldKeys,
  type Integers,
  nanosecondsText,
  parseExtra,
  scanExtra,
  toCount,
  toNanoseconds,
  toText,
  writeCount,
  writeExtra,
} from "./schema.ts";

/** Typical encoded size of a log entry in bytes, excluding its command. */
const ENTRY_FRAME_BYTES = 80;
const NULL = literal("null");
const TERM = literal('{"term":');
const LEADER_ID = literal(',"leader_id":');
const LEADER_ADDR = literal(',"leader_addr":');
const PREV_INDEX = literal(',"prev_log_index":');
const PREV_TERM = literal(',"prev_log_term":');
const ENTRIES = literal(',"entries":');
const COMMIT = literal(',"leader_commit":');
const INDEX = literal('{"index":');
const ENTRY_TERM = literal(',"term":');
const COMMAND = literal(',"command":');
const KIND = literal(',"kind":');
const OWN_COMMAND = "appendEntries.entries.command";
const WAL_OWN_COMMAND = "walBatch.Command";
const WAL_EXTRA = "walBatch.x";
const EXTRA = literal(',"x":');
const POSITION = literal('{"Position":');
const TIMESTAMP = literal(',"Timestamp":');
const WAL_TERM = literal(',"Term":');
const WAL_KIND = literal(',"Kind":');
const WAL_COMMAND = literal(',"Command":');

/**
 * Fast path that decodes an AppendEntries payload in canonical JSON, the exact form that the
 * encoder writes.
 * @returns the message, or undefined if it needs the general JSON parser
 */
export function scanAppendEntries(
  bytes: Uint8Array,
  from: number,
  end: number,
): AppendEntries | undefined {
  const cursor = new ByteCursor(bytes, from, end);
  if (!cursor.literal(TERM)) return undefined;
  const term = cursor.count();
  const leader_id = cursor.literal(LEADER_ID) ? cursor.plainText() : undefined;
  const leader_addr = cursor.literal(LEADER_ADDR) ? cursor.plainText() : undefined;
  const prev_log_index = cursor.literal(PREV_INDEX) ? cursor.count() : -1;
  const prev_log_term = cursor.literal(PREV_TERM) ? cursor.count() : -1;
  if (leader_id === undefined || leader_addr === undefined) return undefined;
  if (term < 0 || prev_log_index < 0 || prev_log_term < 0) return undefined;
  const entries = cursor.literal(ENTRIES) ? scanList(cursor, scanLogEntry) : undefined;
  if (entries === undefined || !cursor.literal(COMMIT)) return undefined;
  const leader_commit = cursor.count();
  if (leader_commit < 0) return undefined;
  const x = scanExtra(cursor, "appendEntries.x");
  if (cursor.peek() !== 0x7d || cursor.at + 1 !== end) return undefined;
  const message = {
    term,
    leader_id,
    leader_addr,
    prev_log_index,
    prev_log_term,
    entries,
    leader_commit,
  };
  return x === undefined ? message : Object.assign(message, { x });
}

/**
 * Fast path that decodes a WALBatch payload in canonical JSON.
 * @returns the batch, or undefined if it needs the general JSON parser
 */
export function scanWALBatch(bytes: Uint8Array, from: number, end: number): WALBatch | undefined {
  const cursor = new ByteCursor(bytes, from, end);
  const batch = scanList(cursor, scanWALEntry);
  return cursor.at === end ? batch : undefined;
}

function scanList<T>(
  cursor: ByteCursor,
  scanItem: (cursor: ByteCursor) => T | undefined,
): (T | null)[] | null | undefined {
  if (cursor.literal(NULL)) return null;
  if (cursor.peek() !== 0x5b) return undefined;
  cursor.at += 1;
  const items: (T | null)[] = [];
  if (cursor.peek() === 0x5d) {
    cursor.at += 1;
    return items;
  }
  for (;;) {
    const item = cursor.literal(NULL) ? null : scanItem(cursor);
    if (item === undefined) return undefined;
    items.push(item);
    const next = cursor.peek();
    cursor.at += 1;
    if (next === 0x5d) return items;
    if (next !== 0x2c) return undefined;
  }
}

function scanCommand(cursor: ByteCursor): Uint8Array | null | undefined {
  if (cursor.literal(NULL)) return null;
  const start = cursor.at;
  return skipCanonicalCommand(cursor) ? cursor.since(start) : undefined;
}

/**
 * Scans the command of a log entry that has a `kind` field. That field extends the wire format of
 * NornicDB, the original implementation, with entry types such as membership changes. Their command
 * is null or any JSON object.
 * @returns the command's bytes or null; undefined if the input is neither
 */
function scanOwnCommand(cursor: ByteCursor, where: string): Uint8Array | null | undefined {
  if (cursor.literal(NULL)) return null;
  const start = cursor.at;
  if (!cursor.object()) return undefined;
  return ownCommand(parseExact(cursor.since(start)), where);
}

function scanLogEntry(cursor: ByteCursor): LogEntry | undefined {
  const index = cursor.literal(INDEX) ? cursor.count() : -1;
  const term = cursor.literal(ENTRY_TERM) ? cursor.count() : -1;
  if (index < 0 || term < 0) return undefined;
  const kind = cursor.literal(KIND) ? cursor.plainText() : undefined;
  if (!cursor.literal(COMMAND)) return undefined;
  const command = kind === undefined ? scanCommand(cursor) : scanOwnCommand(cursor, OWN_COMMAND);
  if (command === undefined || cursor.peek() !== 0x7d) return undefined;
  cursor.at += 1;
  // `command` comes first so that V8 does not share this object's hidden class with other objects
  // that start with `index` and `term`, which made it migrate every decoded entry.
  return kind === undefined ? { command, index, term } : { index, term, kind, command };
}

function scanWALEntry(cursor: ByteCursor): WALEntry | undefined {
  const Position = cursor.literal(POSITION) ? cursor.count() : -1;
  const Timestamp = cursor.literal(TIMESTAMP) ? cursor.decimal() : "";
  if (Position < 0 || Timestamp === "") return undefined;
  const Term = cursor.literal(WAL_TERM) ? cursor.count() : undefined;
  const Kind = cursor.literal(WAL_KIND) ? (cursor.plainText() ?? "") : undefined;
  if ((Term !== undefined && Term < 0) || Kind === "") return undefined;
  const x = cursor.literal(EXTRA) ? scanObject(cursor, WAL_EXTRA) : undefined;
  if (!cursor.literal(WAL_COMMAND)) return undefined;
  const Command =
    Kind === undefined ? scanCommand(cursor) : scanOwnCommand(cursor, WAL_OWN_COMMAND);
  if (Command === undefined || cursor.peek() !== 0x7d) return undefined;
  cursor.at += 1;
  return walEntry({ Position, Timestamp, Command }, Term, Kind, x);
}

function walEntry(
  entry: WALEntry,
  Term: number | undefined,
  Kind: string | undefined,
  x: JsonValue | undefined,
): WALEntry {
  const { Position, Timestamp, Command } = entry;
  if (Kind === undefined && x === undefined) {
    return Term === undefined ? entry : { Position, Timestamp, Term, Command };
  }
  if (Kind === undefined && Term !== undefined && x !== undefined)
    return { Position, Timestamp, Term, Command, x };
  return {
    ...entry,
    ...(Term === undefined ? {} : { Term }),
    ...(Kind === undefined ? {} : { Kind }),
    ...(x === undefined ? {} : { x }),
  };
}

function scanObject(cursor: ByteCursor, where: string): JsonValue | undefined {
  const start = cursor.at;
  if (!cursor.object()) return undefined;
  return parseExtra(cursor, start, where);
}

function toItems<T>(value: ExactValue | undefined, where: string, toItem: (v: ExactValue) => T) {
  if (value === undefined || value === null) return null;
  if (!Array.isArray(value)) {
    throw new CodecError("WRONG_SHAPE", `${where} must be an array or null`, where);
  }
  return value.map((item) => (item === null ? null : toItem(item)));
}

/**
 * Encodes an entry's parsed command. It may be any JSON if the entry has a `kind` field, and must
 * otherwise be in NornicDB's command format.
 */
function toCommandBytes(value: ExactValue | undefined, kind: string | undefined, where: string) {
  if (value === undefined || value === null) return null;
  return kind === undefined ? canonicalCommand(value) : ownCommand(value, where);
}

function ownCommand(value: ExactValue, where: string): Uint8Array {
  return new Uint8Array(Buffer.from(JSON.stringify(toSafeJson(value, where))));
}

export function toAppendEntries(value: ExactValue, integers: Integers): AppendEntries | null {
  if (value === null) return null;
  const at = "appendEntries";
  const given = foldKeys(value, at);
  const count = (name: string) => toCount(given.get(name), `${at}.${name}`, integers);
  const extra = given.get("x");
  return {
    term: count("term"),
    leader_id: toText(given.get("leader_id"), `${at}.leader_id`),
    leader_addr: toText(given.get("leader_addr"), `${at}.leader_addr`),
    prev_log_index: count("prev_log_index"),
    prev_log_term: count("prev_log_term"),
    entries: toItems(given.get("entries"), `${at}.entries`, (v) => toLogEntry(v, integers)),
    leader_commit: count("leader_commit"),
    ...(extra === undefined ? {} : { x: toSafeJson(extra, `${at}.x`) }),
  };
}

function toLogEntry(value: ExactValue, integers: Integers): LogEntry {
  const at = "appendEntries.entries";
  const given = foldKeys(value, at);
  const kind = given.has("kind") ? toText(given.get("kind"), `${at}.kind`) : undefined;
  const index = toCount(given.get("index"), `${at}.index`, integers);
  const term = toCount(given.get("term"), `${at}.term`, integers);
  const command = toCommandBytes(given.get("command"), kind, `${at}.command`);
  return kind === undefined ? { index, term, command } : { index, term, kind, command };
}

export function toWALBatch(value: ExactValue, integers: Integers): WALBatch {
  return toItems(value, "walBatch", (v) => toWALEntry(v, integers));
}

function toWALEntry(value: ExactValue, integers: Integers): WALEntry {
  const at = "walBatch";
  const given = foldKeys(value, at);
  const kind = given.has("kind") ? toText(given.get("kind"), `${at}.Kind`) : undefined;
  const term = given.has("term") ? toCount(given.get("term"), `${at}.Term`, integers) : undefined;
  const extra = given.get("x");
  const entry = {
    Position: toCount(given.get("position"), `${at}.Position`, integers),
    Timestamp: toNanoseconds(given.get("timestamp"), `${at}.Timestamp`),
    Command: toCommandBytes(given.get("command"), kind, `${at}.Command`),
  };
  return walEntry(
    entry,
    term,
    kind,
    extra === undefined ? undefined : toSafeJson(extra, WAL_EXTRA),
  );
}

function writeCommand(writer: ByteWriter, command: unknown, where: string): void {
  if (command === null) writer.text("null");
  else if (command instanceof Uint8Array && command.length > 0) writer.bytes(command);
  else throw new CodecError("UNENCODABLE", `${where} must be bytes or null`, where);
}

/** @returns the estimated encoded size of the message's entries; 0 if it has none */
export function entryBytes(type: number, payload: PeerPayload | undefined): number {
  const items =
    type === MessageType.walBatch
      ? (payload as WALBatch)
      : type === MessageType.appendEntries
        ? (payload as AppendEntries | null)?.entries
        : undefined;
  if (!Array.isArray(items)) return 0;
  let bytes = 0;
  for (const item of items as readonly (Partial<LogEntry & WALEntry> | null)[]) {
    bytes += ENTRY_FRAME_BYTES + ((item?.command ?? item?.Command)?.length ?? 0);
  }
  return bytes;
}

function writeItems<T>(
  writer: ByteWriter,
  items: readonly (T | null)[] | null,
  where: string,
  writeItem: (item: T) => void,
): void {
  if (items === null) {
    writer.text("null");
    return;
  }
  if (!Array.isArray(items))
    throw new CodecError("UNENCODABLE", `${where} must be an array`, where);
  let before = 0x5b;
  for (const item of items as readonly (T | null)[]) {
    writer.byte(before);
    before = 0x2c;
    if (item === null) writer.text("null");
    else writeItem(item);
  }
  writer.text(items.length === 0 ? "[]" : "]");
}

/** @throws CodecError `UNENCODABLE` naming the field */
export function writeAppendEntries(writer: ByteWriter, payload: PeerPayload): void {
  if (payload === null) {
    writer.text("null");
    return;
  }
  const message = payload as AppendEntries;
  writeCount(writer, TERM, message.term, "appendEntries.term");
  writer.literal(LEADER_ID);
  writer.quoted(String(message.leader_id));
  writer.literal(LEADER_ADDR);
  writer.quoted(String(message.leader_addr));
  writeCount(writer, PREV_INDEX, message.prev_log_index, "appendEntries.prev_log_index");
  writeCount(writer, PREV_TERM, message.prev_log_term, "appendEntries.prev_log_term");
  writer.literal(ENTRIES);
  writeItems<LogEntry>(writer, message.entries, "appendEntries.entries", (entry) => {
    writeCount(writer, INDEX, entry.index, "appendEntries.entries.index");
    writeCount(writer, ENTRY_TERM, entry.term, "appendEntries.entries.term");
    if (entry.kind !== undefined) writer.text(`,"kind":${quote(entry.kind)}`);
    writer.literal(COMMAND);
    writeCommand(writer, entry.command, OWN_COMMAND);
    writer.byte(0x7d);
  });
  writeCount(writer, COMMIT, message.leader_commit, "appendEntries.leader_commit");
  writeExtra(writer, message.x as JsonValue | undefined);
  writer.text("}");
}

/** @throws CodecError `UNENCODABLE` naming the field */
export function writeWALBatch(writer: ByteWriter, payload: PeerPayload): void {
  // The entries of a batch share their timestamp, so it is checked once.
  let time: string | undefined;
  writeItems<WALEntry>(writer, payload as WALBatch, "walBatch", (entry) => {
    writeCount(writer, POSITION, entry.Position, "walBatch.Position");
    if (time === undefined || time !== entry.Timestamp)
      time = nanosecondsText(entry.Timestamp, "walBatch.Timestamp");
    writer.literal(TIMESTAMP);
    writer.text(time);
    if (entry.Term !== undefined) writeCount(writer, WAL_TERM, entry.Term, "walBatch.Term");
    if (entry.Kind !== undefined) writer.text(`,"Kind":${quote(entry.Kind)}`);
    writeExtra(writer, entry.x);
    writer.literal(WAL_COMMAND);
    writeCommand(writer, entry.Command, WAL_OWN_COMMAND);
    writer.byte(0x7d);
  });
}
