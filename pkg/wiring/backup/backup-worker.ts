import { parentPort, workerData } from "node:worker_threads";
import {
  type ArchiveProgress,
  Archiver,
  type ArchiveSource,
  openStore,
  Repository,
} from "../../backup/index.js";
import { invariant, type Position } from "../../base/index.js";
import type { Logger } from "../../runtime/index.js";
import { systemClock, systemRandom, systemTimers } from "../../runtime/node/index.js";
import { CallClient, serveCalls } from "../../storage/index.js";
import type { ArchiverWorkerData } from "./archiver-thread.js";

/** Entry point of the thread that uploads the continuous backup. */
invariant(parentPort !== null, "this file runs as a worker thread");
const { backup, modifiedAt, restoredFrom, source: port } = workerData as ArchiverWorkerData;
const node = new CallClient(port);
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
  snapshot: async () => {
    type Opened = { id: number; position: Position; sizeBytes: number };
    const { id, ...info } = await node.call<Opened>("snapshot", []);
    async function* chunks() {
      const next = () => node.call<Uint8Array | undefined>("snapshotChunk", [id]);
      for (let chunk = await next(); chunk !== undefined; chunk = await next()) yield chunk;
    }
    return { ...info, chunks, close: () => node.call("snapshotClose", [id]) };
  },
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
});
