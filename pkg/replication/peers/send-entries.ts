import type { LogIndex, NodeId } from "../../base/index.ts";
import type { EntriesSent, SendEntries } from "../core/sending.ts";
import type { Entry, LogStore } from "../ports/index.ts";
import { type InFlightAppends, payloadBytes } from "./in-flight-appends.ts";

export interface EntriesReceiver<Message> {
  readonly inFlight: InFlightAppends;
  send(to: NodeId, message: Message): void;
}

/**
 * Reads the requested entries from the log and sends them to the peer. Entries that are still in
 * flight are only reported as sent: a copy would queue behind them and delay all later entries.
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
  const known = compacted ? undefined : peers.inFlight.find(to, term, from);
  if (known !== undefined && known.upTo <= upTo) {
    return { kind: "sent", to, term, upTo: known.upTo, bytes: known.bytes, compacted };
  }
  if (compacted || !peers.inFlight.hasCapacity(to)) {
    return { kind: "sent", to, term, upTo: before, bytes: 0, compacted };
  }
  const end = Math.min(upTo, before + entriesMax) as LogIndex;
  const entries = log.read(from, end, bytesMax);
  const message = toMessage(effect, entries);
  if (message !== undefined) peers.send(to, message);
  const last = entries.at(-1)?.index ?? before;
  return { kind: "sent", to, term, upTo: last, bytes: payloadBytes(entries), compacted };
}
