import { parentPort, workerData } from "node:worker_threads";
import type { ArchiveProgress, ArchiveSource } from "../../backup/index.js";
import { openStore } from "../../backup/stores/open-store.js";
import { invariant } from "../../base/index.js";
import type { Logger } from "../../runtime/index.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { collectOnRequest } from "../../runtime/node/garbage-collection.js";
import { systemRandom } from "../../runtime/node/random.js";
import { systemClock, systemTimers } from "../../runtime/node/time.js";
import { openRemoteSnapshot } from "../../threads/remote-snapshots.js";
import { connectCalls, serveCalls } from "../../threads/thread-calls.js";
import type { ArchiverCalls, ArchiverWorkerData, SourceCalls } from "./archiver-thread.js";
import { startArchiver } from "./start-archiver.js";

collectOnRequest();

/** Entry point of the thread that uploads the continuous backup. */
invariant(parentPort !== null, "this file runs as a worker thread");
const { source: port, ...setup } = workerData as ArchiverWorkerData;
const node = connectCalls<SourceCalls>(port);
let lastProgress: ArchiveProgress | undefined;

const source: ArchiveSource = {
  status: () => node.call("status", []),
  history: () => node.call("history", []),
  checkpoint: () => node.call("checkpoint", []),
  termsAt: (indexes) => node.call("termsAt", [indexes]),
  read: ({ index, term }, upTo) => node.call("read", [{ index, term }, upTo]),
  report: (progress) => {
    lastProgress = progress;
    node.tell("report", [progress]);
  },
  snapshot: () => openRemoteSnapshot(node),
};

const logger: Logger = { log: (...line) => node.tell("log", line), child: () => logger };
const store = await openStore(setup.backup.location, systemTimers, systemRandom);
const archiver = startArchiver(setup, {
  source,
  store,
  fileSystem: nodeFileSystem(),
  clock: systemClock,
  timers: systemTimers,
  random: systemRandom,
  logger,
});
serveCalls(parentPort, {
  wake: () => archiver.wake(),
  stop: async () => {
    await archiver.stop();
    return lastProgress;
  },
} satisfies ArchiverCalls);
