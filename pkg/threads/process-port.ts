import type { EventEmitter } from "node:events";
import type { CallPort } from "./thread-calls.ts";

interface Envelope<Message> {
  readonly nornic?: Message;
}

/**
 * Carries calls over the IPC channel of a child process. `node --watch` and preloaded modules use
 * the same channel, so each call and reply travels in an envelope, and anything else is ignored.
 * The owner of the process fails the pending calls when it exits, because it knows the cause.
 */
export function processPort(channel: EventEmitter, send: (message: object) => void): CallPort {
  return {
    on<Message>(event: string, listener: (message: Message) => void): void {
      if (event !== "message") return;
      channel.on(event, (envelope: Envelope<Message> | null) => {
        if (envelope?.nornic !== undefined) listener(envelope.nornic);
      });
    },
    postMessage: (message) => send({ nornic: message }),
    close() {},
  };
}
