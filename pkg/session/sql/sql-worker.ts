import { type MessagePort, workerData } from "node:worker_threads";
import { systemClock, systemRandom } from "../../runtime/node/index.js";
import { serveCalls } from "../../storage/index.js";
import { SqlHost } from "./sql-host.js";

/** A thread where SQL runs: it never holds up requests, heartbeats or writes. */
export interface SqlWorkerData {
  readonly port: MessagePort;
  readonly path: string;
}

const { port, path } = workerData as SqlWorkerData;
const host = new SqlHost({ path, clock: systemClock, random: systemRandom });

serveCalls(port, {
  parse: host.parse.bind(host),
  describe: host.describe.bind(host),
  open: host.open.bind(host),
  write: host.write.bind(host),
  sequence: host.sequence.bind(host),
  changes: host.changes.bind(host),
  savepoint: host.savepoint.bind(host),
  releaseSavepoint: host.releaseSavepoint.bind(host),
  rollBackTo: host.rollBackTo.bind(host),
  next: host.next.bind(host),
  close: host.close.bind(host),
  begin: host.begin.bind(host),
  rest: host.rest.bind(host),
  end: host.end.bind(host),
  release: host.release.bind(host),
});
