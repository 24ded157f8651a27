import { type MessagePort, workerData } from "node:worker_threads";
import { systemClock, systemTimers } from "../runtime/node/index.js";
import { GraphSnapshots, serveCalls } from "../storage/index.js";
import { LocalHost } from "./local-host.js";

/** The thread where queries run: they never hold up requests, heartbeats or writes. */
export interface QueryWorkerData {
  readonly port: MessagePort;
  readonly path: string;
  readonly importDir: string | null;
}

const { port, path, importDir } = workerData as QueryWorkerData;
const snapshots = new GraphSnapshots(path);
const host = new LocalHost({ snapshots, clock: systemClock, timers: systemTimers, importDir });

serveCalls(port, {
  run: host.run.bind(host),
  fetch: host.fetch.bind(host),
  discard: host.discard.bind(host),
  proceed: host.proceed.bind(host),
  changes: host.changes.bind(host),
  replay: host.replay.bind(host),
  survey: host.survey.bind(host),
  end: host.end.bind(host),
  release: () => snapshots.release(),
});
