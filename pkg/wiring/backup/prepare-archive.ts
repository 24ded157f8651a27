import { existsSync, readFileSync, statSync } from "node:fs";
import { Archiver } from "../../backup/archive/archiver.js";
import { CompletionFile } from "../../backup/archive/completion-file.js";
import { NodeArchive, type RunningArchiver } from "../../backup/archive/node-archive.js";
import type { ArchiveSource } from "../../backup/index.js";
import { Repository } from "../../backup/repository.js";
import { openStore } from "../../backup/stores/open-store.js";
import { databaseFile, STATE_DIRECTORIES, sqliteFile } from "../../data-dir/layout.js";
import type { NodeHistory } from "../../replication/history/index.js";
import type { ArchiveHost, LogArchive } from "../../replication/index.js";
import type { FormatInfo, LogStore, StateMachine } from "../../replication/ports/index.js";
import type { SkipList } from "../../replication/skip/skip-list.js";
import type { Logger } from "../../runtime/index.js";
import type { NodeSetup } from "../modes/node-setup.js";
import type { NodeSystem } from "../node-system.js";
import { readRestoredFrom } from "../restore/restored-from.js";
import { type ArchiverSetup, ArchiverThread } from "./archiver-thread.js";
import { type BackupSetup, modificationFile } from "./backup-setup.js";
import { throttledDigest } from "./throttled-digest.js";

interface ArchiveDeps {
  readonly setup: NodeSetup;
  readonly stateMachine: StateMachine;
  readonly history: NodeHistory;
  readonly skips?: SkipList | undefined;
  readonly level: { readonly current: FormatInfo | undefined };
  readonly system: NodeSystem;
  readonly logger: Logger;
}

/** Prepares the continuous backup of a node that has not started. The store is not contacted. */
export async function prepareArchive(
  deps: ArchiveDeps,
  log: LogStore,
): Promise<(host: ArchiveHost) => LogArchive> {
  const { setup, stateMachine, system, logger } = deps;
  const { state = "graph" } = setup.identity;
  const backup = setup.backup as BackupSetup;
  const file = modificationFile({ replicationDir: setup.directory });
  const modifiedAt = existsSync(file) ? Number(readFileSync(file, "utf8")) : -1;
  const restoredFrom = readRestoredFrom(system.fileSystem, setup.directory);
  const archiverSetup = { backup, modifiedAt, restoredFrom };
  const startArchiver = backup.hasThread
    ? (source: ArchiveSource) => new ArchiverThread(archiverSetup, source, deps)
    : await inThisThread(deps, archiverSetup);
  const isNew = log.last.index === 0 && stateMachine.lost === undefined;
  const digest = isNew ? await stateMachine.digest() : undefined;
  // A graph or a custom state machine may have been filled without log entries.
  const startedEmpty =
    digest?.position.index === 0 &&
    (state in STATE_DIRECTORIES || digest.shards.every((sum) => sum === 0));
  return (host) =>
    new NodeArchive({
      ...system,
      host,
      log,
      history: deps.history,
      skips: deps.skips,
      stateMachine,
      logger,
      url: backup.location.url,
      logBytesMax: backup.logBytesMax,
      intervalMs: backup.schedule.intervalMs,
      completionFile: new CompletionFile(system.fileSystem, setup.directory, backup.location.url),
      warnings: backup.warnings,
      formatLevel: () => deps.level.current?.level,
      startedEmpty,
      checkSnapshotSpace: () => checkSnapshotSpace(deps, backup),
      digest: state === "graph" ? undefined : throttledDigest(stateMachine, system),
      startArchiver,
    });
}

async function inThisThread(
  { system, logger }: ArchiveDeps,
  { backup, ...stored }: ArchiverSetup,
): Promise<(source: ArchiveSource) => RunningArchiver> {
  const store =
    system.backupStore ?? (await openStore(backup.location, system.timers, system.random));
  const repository = new Repository(store, backup.encryptionKey, system.random);
  return (source) => {
    const archiver = new Archiver({ ...system, ...backup, ...stored, source, repository, logger });
    archiver.start();
    return { stop: () => archiver.stop(), close: () => store.close() };
  };
}

/** A snapshot is first copied beside the store, and must not take the space that writes need. */
function checkSnapshotSpace({ setup, system }: ArchiveDeps, { location }: BackupSetup): void {
  const fileOf = setup.identity.state === "sqlite" ? sqliteFile : databaseFile;
  const store = statSync(fileOf({ dataDir: setup.dataDirectory }), { throwIfNoEntry: false });
  if (store === undefined) return;
  const free = system.fileSystem.freeBytes(setup.dataDirectory);
  const needed = store.size + location.freeBytesMin;
  if (free < needed)
    throw new Error(`a snapshot needs ${needed} free bytes in ${setup.dataDirectory}, not ${free}`);
}
