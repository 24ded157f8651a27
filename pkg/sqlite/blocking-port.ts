import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";

/** One end of a channel whose receiver can wait without returning to its event loop. */
export interface BlockingPort {
  readonly port: MessagePort;
  /** Shared counters of the messages in each direction. */
  readonly sent: Int32Array;
  readonly received: Int32Array;
}

export function blockingChannel(): readonly [BlockingPort, BlockingPort] {
  const { port1, port2 } = new MessageChannel();
  const forward = new Int32Array(new SharedArrayBuffer(4));
  const backward = new Int32Array(new SharedArrayBuffer(4));
  return [
    { port: port1, sent: forward, received: backward },
    { port: port2, sent: backward, received: forward },
  ];
}

export function send<T>({ port, sent }: BlockingPort, message: T): void {
  port.postMessage(message);
  Atomics.add(sent, 0, 1);
  Atomics.notify(sent, 0);
}

/** @returns undefined after the timeout */
export function receive<T>({ port, received }: BlockingPort, timeoutMs?: number): T | undefined {
  for (;;) {
    const count = Atomics.load(received, 0);
    const next = receiveMessageOnPort(port);
    if (next !== undefined) return next.message as T;
    if (Atomics.wait(received, 0, count, timeoutMs) === "timed-out") return undefined;
  }
}
