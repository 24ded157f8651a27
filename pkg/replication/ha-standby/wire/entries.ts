import { isSafeCount, type Position, toLogIndex, toTerm } from "../../../base/index.js";
import { type Entry, type EntryKind, NAMED_KINDS, type PeerPayload } from "../../ports/index.js";
import { badField, PayloadFields, toRecord } from "../../wire/index.js";
import type { WalBatch } from "../messages.js";
import { HA_WIRE_LIMITS } from "./limits.js";

const EMPTY = new Uint8Array(0);
const WHERE = "wal_batch";

/**
 * Encodes a WAL batch in the wire format of NornicDB, the database whose replication protocol this
 * project extends. That format is a plain list of entries, so batch-level fields go into the
 * extension field `x` of the first entry.
 */
export function toWalEntries(batch: WalBatch, timestamp: string): PeerPayload {
  const { epoch, prev, commit } = batch;
  return batch.entries.map(({ index, term, kind, payload }, at) => ({
    Position: index,
    Timestamp: timestamp,
    Term: term,
    ...(kind === "command" ? {} : { Kind: kind }),
    ...(at === 0 ? { x: { epoch, prev: [prev.index, prev.term], commit } } : {}),
    Command: payload.length === 0 ? null : payload,
  }));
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
    const entry = toEntry(item, `${WHERE}[${at}]`);
    index += 1;
    if (entry.index !== index) throw badField(`${WHERE}[${at}].Position`, `${index}, the next one`);
    const termMin = Math.max(term, 1);
    if (entry.term < termMin || entry.term > epoch) {
      throw badField(`${WHERE}[${at}].Term`, `from ${termMin} to ${epoch}`);
    }
    term = entry.term;
    return entry;
  });
  return { kind: "wal_batch", epoch, prev, entries, commit: x.index("commit") };
}

function toEntry(item: PeerPayload, where: string): Entry {
  const { Position: index, Term: term, Kind: kind, Command: command } = toRecord(item, where);
  if (!isSafeCount(index)) throw badField(`${where}.Position`, "a non-negative integer");
  if (!isSafeCount(term)) throw badField(`${where}.Term`, "a non-negative integer");
  if (kind !== undefined && !NAMED_KINDS.includes(kind as EntryKind)) {
    throw badField(`${where}.Kind`, `one of ${NAMED_KINDS.join(", ")}, or left out`);
  }
  if (command !== null && !(command instanceof Uint8Array && command.length > 0)) {
    throw badField(`${where}.Command`, "bytes or null");
  }
  if ((kind === undefined || kind === "level") && command === null)
    throw badField(`${where}.Command`, "present");
  if (kind === "noop" && command !== null) throw badField(`${where}.Command`, "null for a noop");
  return {
    index: toLogIndex(index),
    term: toTerm(term),
    kind: (kind as EntryKind | undefined) ?? "command",
    payload: command ?? EMPTY,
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
