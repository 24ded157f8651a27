import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { Archiver } from "../../backup/archive/archiver.js";
import { CompletionFile } from "../../backup/archive/completion-file.js";
import { NodeArchive, type RunningArchiver } from "../../backup/archive/node-archive.js";
import type { ArchiveSource } from "../../backup/index.js";
import { Repository } from "../../backup/repository.js";
import { openStore } from "../../backup/stores/open-store.js";
import { FILES } from "../../data-dir/layout.js";
import type { NodeHistory } from "../../replication/history/index.js";
import type { ArchiveHost, LogArchive } from "../../replication/index.js";
import type { FormatInfo, LogStore, StateMachine } from "../../replication/ports/index.js";
import type { SkipList } from "../../replication/skip/skip-list.js";
import type { EvidenceDeps } from "../../replication/verification/evidence.js";
import type { Logger } from "../../runtime/index.js";
import type { KindTraits } from "../kinds/state-kind.js";
import type { NodeSetup } from "../modes/node-setup.js";
import type { NodeSystem } from "../node-system.js";
import { readRestoredFrom } from "../restore/restored-from.js";
import { type ArchiverSetup, ArchiverThread } from "./archiver-thread.js";
import type { BackupSetup } from "./backup-setup.js";
import { throttledDigest } from "./throttled-digest.js";

interface ArchiveDeps {
  readonly setup: NodeSetup;
  readonly kind: KindTraits;
  readonly stateMachine: StateMachine;
  readonly history: NodeHistory;
  readonly evidence?: EvidenceDeps | undefined;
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
  const { setup, kind, stateMachine, system, logger } = deps;
  const backup = setup.backup as BackupSetup;
  const file = join(setup.directory, FILES.modifiedAt);
  const modifiedAt = existsSync(file) ? Number(readFileSync(file, "utf8")) : -1;
  const restoredFrom = readRestoredFrom(system.fileSystem, setup.directory);
  const archiverSetup = { backup, modifiedAt, restoredFrom };
  const startArchiver = backup.hasThread
    ? (source: ArchiveSource) => new ArchiverThread(archiverSetup, source, deps)
    : await inThisThread(deps, archiverSetup);
  const isNew = log.last.index === 0 && stateMachine.lost === undefined;
  const digest = isNew ? await stateMachine.digest() : undefined;
  const startedEmpty =
    digest?.position.index === 0 &&
    (!kind.canBePreloaded || digest.shards.every((sum) => sum === 0));
  return (host) =>
    new NodeArchive({
      ...system,
      host,
      log,
      history: deps.history,
      skips: deps.skips,
      outcomes: deps.evidence?.files,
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
      digest: kind.hasIncrementalDigest ? undefined : throttledDigest(stateMachine, system),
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
function checkSnapshotSpace({ setup, kind, system }: ArchiveDeps, { location }: BackupSetup): void {
  if (kind.storeFile === undefined) return;
  const store = statSync(join(setup.dataDirectory, kind.storeFile), { throwIfNoEntry: false });
  if (store === undefined) return;
  const free = system.fileSystem.freeBytes(setup.dataDirectory);
  const needed = store.size + location.freeBytesMin;
  if (free < needed)
    throw new Error(`a snapshot needs ${needed} free bytes in ${setup.dataDirectory}, not ${free}`);
}
