import { parentPort, workerData } from "node:worker_threads";
import type { ArchiveProgress, ArchiveSource } from "../../backup/index.ts";
import { openStore } from "../../backup/stores/open-store.ts";
import { invariant } from "../../base/index.ts";
import type { Logger } from "../../runtime/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { collectOnRequest } from "../../runtime/node/garbage-collection.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import { openRemoteSnapshot } from "../../threads/remote-snapshots.ts";
import { connectCalls, serveCalls } from "../../threads/thread-calls.ts";
import type { ArchiverCalls, ArchiverWorkerData, SourceCalls } from "./archiver-thread.ts";
import { startArchiver } from "./start-archiver.ts";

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
