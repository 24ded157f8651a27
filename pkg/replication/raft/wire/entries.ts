import { isSafeCount, toLogIndex, toTerm } from "../../../base/index.js";
import { type Entry, type EntryKind, NAMED_KINDS, type PeerPayload } from "../../ports/index.js";
import { badField, toRecord } from "../../wire/index.js";
import { WIRE_LIMITS } from "./limits.js";

/** Encodes entries in NornicDB's log entry format. Payload bytes are passed through unchanged. */
export function toWireEntries(entries: readonly Entry[]): PeerPayload {
  return entries.map(({ index, term, kind, payload }) => {
    const command = payload.length === 0 ? null : payload;
    return kind === "command" ? { index, term, command } : { index, term, kind, command };
  });
}

/**
 * Decodes entries. Their indexes must be consecutive from `follows`, and their terms must not
 * decrease or exceed `termMax`.
 * @throws ReplicationError `INVALID` naming the field
 */
export function toEntries(
  value: PeerPayload | undefined,
  follows: { readonly index: number; readonly term: number; readonly termMax: number },
): Entry[] {
  const where = "append.entries";
  if (value === null || value === undefined) return [];
  if (!Array.isArray(value)) throw badField(where, "a list or null");
  if (value.length > WIRE_LIMITS.entriesMax) {
    throw badField(where, `a list of at most ${WIRE_LIMITS.entriesMax} entries`);
  }
  let { index, term } = follows;
  return value.map((item: PeerPayload, at) => {
    const entry = toEntry(item, `${where}[${at}]`);
    index += 1;
    if (entry.index !== index) throw badField(`${where}[${at}].index`, `${index}, the next index`);
    const termMin = Math.max(term, 1);
    if (entry.term < termMin || entry.term > follows.termMax) {
      throw badField(`${where}[${at}].term`, `from ${termMin} to ${follows.termMax}`);
    }
    term = entry.term;
    return entry;
  });
}

const EMPTY = new Uint8Array(0);

function toEntry(item: PeerPayload, where: string): Entry {
  const { index, term, kind, command } = toRecord(item, where);
  if (!isSafeCount(index)) throw badField(`${where}.index`, "an integer from 0 to 2^53 - 1");
  if (!isSafeCount(term)) throw badField(`${where}.term`, "an integer from 0 to 2^53 - 1");
  if (kind !== undefined && !NAMED_KINDS.includes(kind as EntryKind)) {
    throw badField(`${where}.kind`, `one of ${NAMED_KINDS.join(", ")}, or omitted`);
  }
  if (command !== null && !(command instanceof Uint8Array && command.length > 0)) {
    throw badField(`${where}.command`, "bytes or null");
  }
  const needsPayload = kind === undefined || kind === "config" || kind === "level";
  if (needsPayload && command === null) throw badField(`${where}.command`, "there");
  if (kind === "noop" && command !== null) throw badField(`${where}.command`, "null for a noop");
  return {
    index: toLogIndex(index),
    term: toTerm(term),
    kind: (kind as EntryKind | undefined) ?? "command",
    payload: command ?? EMPTY,
  };
}
