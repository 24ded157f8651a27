import { isSafeCount, type Position, toLogIndex, toTerm } from "../../../base/index.ts";
import { type Entry, type EntryKind, NAMED_KINDS, type PeerPayload } from "../../ports/index.ts";
import {
  badField,
  isRecord,
  PayloadFields,
  type PayloadRecord,
  toRecord,
} from "../../wire/index.ts";
import type { WalBatch } from "../messages.ts";
import { HA_WIRE_LIMITS } from "./limits.ts";

const EMPTY = new Uint8Array(0);
const WHERE = "wal_batch";

/**
 * Encodes a WAL batch in the wire format of NornicDB. That format is a plain list of entries, so
 * batch-level fields go into the extension field `x` of the first entry.
 */
export function toWalEntries(batch: WalBatch, timestamp: string): PeerPayload {
  const { epoch, prev, commit, mayDelayAck } = batch;
  const x: Record<string, PeerPayload> = { epoch, prev: [prev.index, prev.term], commit };
  if (mayDelayAck) x.delay = true;
  return batch.entries.map(({ index, term, kind, payload }, at) => {
    const item: Record<string, PeerPayload> = {
      Position: index,
      Timestamp: timestamp,
      Term: term,
      Command: payload.length === 0 ? null : payload,
    };
    if (kind !== "command") item.Kind = kind;
    if (at === 0) item.x = x;
    return item;
  });
}

/** Whether the batch has the extension field `x`, which carries the primary's epoch (its term). */
export function isExtendedBatch(payload: PeerPayload): boolean {
  const first = Array.isArray(payload) ? (payload[0] as PeerPayload | undefined) : undefined;
  return first !== null && first !== undefined && toRecord(first, WHERE).x !== undefined;
}

/**
 * Decodes a WAL batch that has the extension field `x`.
 * @throws ReplicationError `INVALID` naming the field
 */
export function toWalBatch(payload: PeerPayload): WalBatch {
  if (!Array.isArray(payload) || payload.length === 0) throw badField(WHERE, "a list of entries");
  if (payload.length > HA_WIRE_LIMITS.entriesMax) {
    throw badField(WHERE, `a list of at most ${HA_WIRE_LIMITS.entriesMax} entries`);
  }
  const x = new PayloadFields(payload[0] as PeerPayload, WHERE).fields("x");
  const epoch = x.term("epoch");
  const prev = pairAt(x, "prev");
  if (prev.term > epoch) throw badField(`${WHERE}.x.prev`, "at most the epoch");
  let { index, term }: { index: number; term: number } = prev;
  const entries = payload.map((item: PeerPayload, at) => {
    const entry = toEntry(item, at);
    index += 1;
    if (entry.index !== index) throw badField(`${WHERE}[${at}].Position`, `${index}, the next one`);
    const termMin = Math.max(term, 1);
    if (entry.term < termMin || entry.term > epoch) {
      throw badField(`${WHERE}[${at}].Term`, `from ${termMin} to ${epoch}`);
    }
    term = entry.term;
    return entry;
  });
  const commit = x.index("commit");
  return x.value("delay") !== undefined && x.flag("delay")
    ? { kind: "wal_batch", epoch, prev, entries, commit, mayDelayAck: true }
    : { kind: "wal_batch", epoch, prev, entries, commit };
}

function toEntry(item: PeerPayload, at: number): Entry {
  if (!isRecord(item)) throw badField(`${WHERE}[${at}]`, "an object");
  const { Position: index, Term: term, Kind: kind, Command: command } = item as PayloadRecord;
  if (!isSafeCount(index)) throw badField(`${WHERE}[${at}].Position`, "a non-negative integer");
  if (!isSafeCount(term)) throw badField(`${WHERE}[${at}].Term`, "a non-negative integer");
  if (kind !== undefined && !NAMED_KINDS.includes(kind as EntryKind)) {
    throw badField(`${WHERE}[${at}].Kind`, `one of ${NAMED_KINDS.join(", ")}, or left out`);
  }
  if (command !== null && !(command instanceof Uint8Array && command.length > 0)) {
    throw badField(`${WHERE}[${at}].Command`, "bytes or null");
  }
  if ((kind === undefined || kind === "level") && command === null)
    throw badField(`${WHERE}[${at}].Command`, "present");
  if (kind === "noop" && command !== null)
    throw badField(`${WHERE}[${at}].Command`, "null for a noop");
  // With `index` first, V8 shares the hidden class with other objects and migrates every entry.
  return {
    payload: command ?? EMPTY,
    index: toLogIndex(index),
    term: toTerm(term),
    kind: (kind as EntryKind | undefined) ?? "command",
  };
}

/**
 * Decodes a log position from the pair `[index, term]`. The index and the term must be both zero or
 * both nonzero.
 */
export function pairAt(fields: PayloadFields, name: string): Position {
  const [index, term, ...more] = fields.list(name, 2);
  const isPair = isSafeCount(index) && isSafeCount(term) && more.length === 0;
  if (!isPair || (index === 0) !== (term === 0)) throw fields.bad(name, "[index, term]");
  return { index: toLogIndex(index), term: toTerm(term) };
}
