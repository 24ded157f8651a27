import { isSafeCount, toLogIndex, toTerm } from "../../../base/index.ts";
import { type Entry, type EntryKind, NAMED_KINDS, type PeerPayload } from "../../ports/index.ts";
import { badField, isRecord, type PayloadRecord } from "../../wire/index.ts";
import { WIRE_LIMITS } from "./limits.ts";

const FIELD = "append.entries";

/**
 * Encodes log entries in the wire format of NornicDB. Payload bytes are passed through unchanged.
 */
export function toWireEntries(entries: readonly Entry[]): PeerPayload {
  return entries.map(({ index, term, kind, payload }) => {
    const command = payload.length === 0 ? null : payload;
    return kind === "command" ? { index, term, command } : { index, term, kind, command };
  });
}

/**
 * Decodes log entries. Their indexes must be consecutive, starting after `follows.index`, and their
 * terms must not decrease or exceed `follows.termMax`.
 * @throws ReplicationError `INVALID` naming the field
 */
export function toEntries(
  value: PeerPayload | undefined,
  follows: { readonly index: number; readonly term: number; readonly termMax: number },
): Entry[] {
  if (value === null || value === undefined) return [];
  if (!Array.isArray(value)) throw badField(FIELD, "a list or null");
  if (value.length > WIRE_LIMITS.entriesMax) {
    throw badField(FIELD, `a list of at most ${WIRE_LIMITS.entriesMax} entries`);
  }
  let { index, term } = follows;
  return value.map((item: PeerPayload, at) => {
    const entry = toEntry(item, at);
    index += 1;
    if (entry.index !== index) throw badField(fieldOf(at, ".index"), `${index}, the next index`);
    const termMin = Math.max(term, 1);
    if (entry.term < termMin || entry.term > follows.termMax) {
      throw badField(fieldOf(at, ".term"), `from ${termMin} to ${follows.termMax}`);
    }
    term = entry.term;
    return entry;
  });
}

const EMPTY = new Uint8Array(0);

/**
 * Builds a field path for an error message. Called only on error, because building it for every
 * entry would cost as much as decoding the entry.
 */
const fieldOf = (at: number, member = ""): string => `${FIELD}[${at}]${member}`;

function toEntry(item: PeerPayload, at: number): Entry {
  if (!isRecord(item)) throw badField(fieldOf(at), "an object");
  const { index, term, kind, command } = item as PayloadRecord;
  if (!isSafeCount(index)) throw badField(fieldOf(at, ".index"), "an integer from 0 to 2^53 - 1");
  if (!isSafeCount(term)) throw badField(fieldOf(at, ".term"), "an integer from 0 to 2^53 - 1");
  if (kind !== undefined && !NAMED_KINDS.includes(kind as EntryKind)) {
    throw badField(fieldOf(at, ".kind"), `one of ${NAMED_KINDS.join(", ")}, or omitted`);
  }
  if (command !== null && !(command instanceof Uint8Array && command.length > 0)) {
    throw badField(fieldOf(at, ".command"), "bytes or null");
  }
  const needsPayload = kind === undefined || kind === "config" || kind === "level";
  if (needsPayload && command === null) throw badField(fieldOf(at, ".command"), "present");
  if (kind === "noop" && command !== null)
    throw badField(fieldOf(at, ".command"), "null for a noop");
  // With `index` first, V8 shares the hidden class with other objects and migrates every entry.
  return {
    payload: command ?? EMPTY,
    index: toLogIndex(index),
    term: toTerm(term),
    kind: (kind as EntryKind | undefined) ?? "command",
  };
}
