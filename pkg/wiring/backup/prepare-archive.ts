import { existsSync, readFileSync, statSync } from "node:fs";
import {
  Archiver,
  type ArchiveSource,
  NodeArchive,
  openStore,
  Repository,
  type RunningArchiver,
} from "../../backup/index.js";
import type { ArchiveHost, LogArchive } from "../../replication/index.js";
import type { LogStore, StateMachine } from "../../replication/ports/index.js";
import type { Logger } from "../../runtime/index.js";
import { databaseFile } from "../data-layout.js";
import type { NodeSetup } from "../modes/node-setup.js";
import type { NodeSystem } from "../node-system.js";
import { ArchiverThread } from "./archiver-thread.js";
import { type BackupSetup, modificationFile } from "./backup-setup.js";

interface ArchiveDeps {
  readonly setup: NodeSetup;
  readonly stateMachine: StateMachine;
  readonly system: NodeSystem;
  readonly logger: Logger;
}

/** Prepares the continuous backup of a node that has not started. The store is not contacted. */
export async function prepareArchive(
  deps: ArchiveDeps,
  log: LogStore,
): Promise<(host: ArchiveHost) => LogArchive> {
  const { setup, stateMachine, system, logger } = deps;
  const backup = setup.backup as BackupSetup;
  const file = modificationFile({ replicationDir: setup.directory });
  const modifiedAt = existsSync(file) ? Number(readFileSync(file, "utf8")) : -1;
  const startArchiver = backup.hasThread
    ? (source: ArchiveSource) => new ArchiverThread({ backup, modifiedAt }, source, deps)
    : await inThisThread(deps, backup, modifiedAt);
  const isNew = log.last.index === 0 && stateMachine.lost === undefined;
  const digest = isNew ? await stateMachine.digest() : undefined;
  const startedEmpty = digest?.position.index === 0 && digest.shards.every((sum) => sum === 0);
  return (host) =>
    new NodeArchive({
      ...system,
      host,
      log,
      stateMachine,
      logger,
      url: backup.location.url,
      logBytesMax: backup.logBytesMax,
      startedEmpty,
      checkSnapshotSpace: () => checkSnapshotSpace(deps, backup),
      startArchiver,
    });
}

async function inThisThread(
  { system, logger }: ArchiveDeps,
  backup: BackupSetup,
  modifiedAt: number,
): Promise<(source: ArchiveSource) => RunningArchiver> {
  const store = system.backupStore ?? (await openStore(backup.location, system.timers));
  const repository = new Repository(store, backup.encryptionKey, system.random);
  return (source) => {
    const archiver = new Archiver({ ...system, ...backup, source, repository, modifiedAt, logger });
    archiver.start();
    return { stop: () => archiver.stop(), close: () => store.close() };
  };
}

/** A snapshot is first copied beside the store, and must not take the space that writes need. */
function checkSnapshotSpace({ setup, system }: ArchiveDeps, { location }: BackupSetup): void {
  const store = statSync(databaseFile({ dataDir: setup.dataDirectory }), { throwIfNoEntry: false });
  if (store === undefined) return;
  const free = system.fileSystem.freeBytes(setup.dataDirectory);
  const needed = store.size + location.freeBytesMin;
  if (free < needed)
    throw new Error(`a snapshot needs ${needed} free bytes in ${setup.dataDirectory}, not ${free}`);
}
