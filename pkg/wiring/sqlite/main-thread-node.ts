/**
 * Lets a worker thread ask the main thread to start the node. A worker must not run it: it receives
 * no signals, and terminating it would end the node in the middle of a write.
 */

import { BroadcastChannel, getEnvironmentData, setEnvironmentData } from "node:worker_threads";

const CHANNEL = "nornic-replication:start-node";

/** In the main thread, before it starts a worker. */
export function startNodeOnRequest(start: () => void): void {
  const channel = new BroadcastChannel(CHANNEL);
  channel.onmessage = start;
  channel.unref();
  setEnvironmentData(CHANNEL, true);
}

/** @returns false if the main thread does not take such requests */
export function requestNodeFromMainThread(): boolean {
  if (getEnvironmentData(CHANNEL) !== true) return false;
  const channel = new BroadcastChannel(CHANNEL);
  channel.postMessage(null);
  channel.close();
  return true;
}
