import { parentPort, workerData } from "node:worker_threads";
import { Archiver } from "../../backup/archive/archiver.js";
import type { ArchiveProgress, ArchiveSource } from "../../backup/index.js";
import { Repository } from "../../backup/repository.js";
import { openStore } from "../../backup/stores/open-store.js";
import { invariant } from "../../base/index.js";
import type { Logger } from "../../runtime/index.js";
import { collectOnRequest } from "../../runtime/node/garbage-collection.js";
import { systemRandom } from "../../runtime/node/random.js";
import { systemClock, systemTimers } from "../../runtime/node/time.js";
import { openRemoteSnapshot } from "../../threads/remote-snapshots.js";
import { connectCalls, serveCalls } from "../../threads/thread-calls.js";
import type { ArchiverCalls, ArchiverWorkerData, SourceCalls } from "./archiver-thread.js";

collectOnRequest();

/** Entry point of the thread that uploads the continuous backup. */
invariant(parentPort !== null, "this file runs as a worker thread");
const { backup, modifiedAt, restoredFrom, source: port } = workerData as ArchiverWorkerData;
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
const store = await openStore(backup.location, systemTimers, systemRandom);
const archiver = new Archiver({
  ...backup,
  modifiedAt,
  restoredFrom,
  source,
  repository: new Repository(store, backup.encryptionKey, systemRandom),
  clock: systemClock,
  timers: systemTimers,
  random: systemRandom,
  logger,
});
archiver.start();
serveCalls(parentPort, {
  stop: async () => {
    await archiver.stop();
    return lastProgress;
  },
} satisfies ArchiverCalls);
