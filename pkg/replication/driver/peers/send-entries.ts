import type { LogIndex, NodeId } from "../../../base/index.js";
import type { EntriesSent, SendEntries } from "../../core/sending.js";
import type { Entry, LogStore } from "../../ports/index.js";
import { payloadBytes } from "./in-flight-bytes.js";

export interface EntriesReceiver<Message> {
  /** False while the limit of in-flight bytes to the peer is reached. */
  hasCapacity(to: NodeId): boolean;
  send(to: NodeId, message: Message): void;
}

/**
 * Reads the requested entries from the log and sends them to the peer.
 * @param toMessage - builds the message to send, or returns undefined to send nothing
 * @returns the last index and the number of bytes sent. The caller must pass this to the
 * replication protocol's state machine before any other input.
 */
export function sendEntries<Message>(
  effect: SendEntries,
  log: LogStore,
  peers: EntriesReceiver<Message>,
  toMessage: (effect: SendEntries, entries: readonly Entry[]) => Message | undefined,
): EntriesSent {
  const { to, term, from, upTo, bytesMax, entriesMax } = effect;
  const before = (from - 1) as LogIndex;
  const compacted = from < log.firstIndex;
  if (compacted || !peers.hasCapacity(to)) {
    return { kind: "sent", to, term, upTo: before, bytes: 0, compacted };
  }
  const end = Math.min(upTo, before + entriesMax) as LogIndex;
  const entries = log.read(from, end, bytesMax);
  const message = toMessage(effect, entries);
  if (message !== undefined) peers.send(to, message);
  const last = entries.at(-1)?.index ?? before;
  return { kind: "sent", to, term, upTo: last, bytes: payloadBytes(entries), compacted };
}
