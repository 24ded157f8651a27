import { MessageChannel } from "node:worker_threads";

const { port1, port2 } = new MessageChannel();
const waiting: (() => void)[] = [];
port2.on("message", () => {
  const resolve = waiting.shift();
  if (waiting.length === 0) port2.unref();
  resolve?.();
});
port2.unref();

/**
 * Resolves once the microtask queue is empty, however long the promise chains are. It waits for a
 * posted message, which the engine delivers only after draining all microtasks. No timer or clock
 * is involved, so the result is deterministic if the code under test awaits only promises and
 * simulated I/O.
 */
export function settle(): Promise<void> {
  return new Promise((resolve) => {
    waiting.push(resolve);
    port2.ref();
    port1.postMessage(0);
  });
}
