/**
 * Connects the replication thread to a state machine that runs in the application's thread.
 *
 * DR-16: the application's thread applies the writes and also holds the promises that wait for
 * them. It therefore acknowledges them itself, which saves a round trip between the threads.
 */

import type { Worker } from "node:worker_threads";
import { hasField } from "../base/has-field.ts";
import { SequenceMap } from "../base/sequence-map.ts";
import { toWriteResultData } from "../replication/client/node-host.ts";
import type { FromNode, WriteResultData } from "../replication/index.ts";
import type { WaitingCalls } from "../replication/mode/tickets.ts";
import type { Entry, StateMachine } from "../replication/ports/index.ts";
import {
  type LocalAcknowledgement,
  serveStateMachine,
} from "../state-machine/state-machine-port.ts";
import type { CallPort } from "../threads/thread-calls.ts";
import type { Host } from "./open-host.ts";

type Port = Pick<Worker, "postMessage"> & {
  on(event: "message", listener: (message: object) => void): unknown;
};

/** Whether a message belongs to the replicator's channel, as opposed to a state machine call. */
export const isChannelMessage = (message: object): boolean => hasField(message, "kind");

/**
 * Carries state machine calls over the port of the replicator's channel. One port keeps both in
 * order, so the replication thread learns that a write was applied before it receives a request
 * that the client sent after the acknowledgement. Closing the result leaves `port` open.
 */
export function callsOver(port: Port): CallPort {
  let onClose: (() => void) | undefined;
  let isClosed = false;
  return {
    on(event, listener) {
      const notify = listener as (message?: object) => void;
      if (event === "close") onClose = notify;
      else port.on("message", (message) => isChannelMessage(message) || notify(message));
    },
    postMessage(message, transfer) {
      if (!isClosed) port.postMessage(message, transfer);
    },
    close() {
      isClosed = true;
      onClose?.();
    },
  };
}

/** In the application's thread: serves the state machine, and acknowledges the applied writes. */
export function serveApplicationStateMachine(
  port: Port,
  stateMachine: StateMachine,
  deliver: (message: FromNode) => void,
): void {
  serveStateMachine(callsOver(port), stateMachine, (entries, { ids, durability }, results) => {
    const firstIndex = entries[0]?.index ?? 0;
    const answers: WriteResultData[] = [];
    for (const result of results) {
      const call = ids[result.index - firstIndex];
      if (!call) continue;
      const { term } = entries[result.index - firstIndex] as Entry;
      answers.push(toWriteResultData({ call, result: { result, term, durability } }));
    }
    if (answers.length > 0) deliver({ kind: "answers", answers });
  });
}

/**
 * In the replication thread: tracks the writes that the application's thread has acknowledged, so
 * that the node's own acknowledgement of them is not sent.
 */
export class AcknowledgedCalls implements LocalAcknowledgement {
  /** Set once the node has been opened. */
  host: Pick<Host, "callsAcknowledgedBy"> | undefined;
  /** The calls passed to the application's thread, and whether it has acknowledged them. */
  readonly #calls = new SequenceMap<boolean>();

  callsAcknowledgedBy(entries: readonly Entry[]): WaitingCalls | undefined {
    const calls = this.host?.callsAcknowledgedBy(entries);
    for (const call of calls?.ids ?? []) if (call !== 0) this.#calls.set(call, false);
    return calls;
  }

  /** A leader that stepped down during the apply has already responded, so no duplicate follows. */
  onAcknowledged({ ids }: WaitingCalls): void {
    for (const call of ids)
      if (call !== 0 && this.#calls.get(call) === false) this.#calls.set(call, true);
  }

  /** Removes the duplicate acknowledgements from a message. Returns undefined if nothing is left. */
  withoutDuplicates(message: FromNode): FromNode | undefined {
    if (message.kind !== "answers" || this.#calls.size === 0) return message;
    const answers = message.answers.filter(({ call }) => !this.#calls.take(call));
    return answers.length === 0 ? undefined : { kind: "answers", answers };
  }
}
