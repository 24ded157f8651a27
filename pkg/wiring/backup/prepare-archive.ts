import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { CompletionFile } from "../../backup/archive/completion-file.ts";
import { NodeArchive, type RunningArchiver } from "../../backup/archive/node-archive.ts";
import type { ArchiveSource } from "../../backup/index.ts";
import { ClaimFile } from "../../backup/ownership/claim-file.ts";
import { openStore } from "../../backup/stores/open-store.ts";
import { FILES } from "../../data-dir/layout.ts";
import type { NodeHistory } from "../../replication/history/index.ts";
import type { ArchiveHost, LogArchive } from "../../replication/index.ts";
import type { FormatInfo, LogStore, StateMachine } from "../../replication/ports/index.ts";
import type { SkipList } from "../../replication/skip/skip-list.ts";
import type { EvidenceDeps } from "../../replication/verification/evidence.ts";
import type { Logger } from "../../runtime/index.ts";
import type { KindTraits } from "../kinds/state-kind.ts";
import type { NodeSetup } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";
import { readRestoredFrom } from "../restore/restored-from.ts";
import { ArchiverThread } from "./archiver-thread.ts";
import type { BackupSetup } from "./backup-setup.ts";
import { type ArchiverSetup, startArchiver } from "./start-archiver.ts";
import { checkStart } from "./start-check.ts";
import { throttledDigest } from "./throttled-digest.ts";

interface ArchiveDeps {
  readonly setup: NodeSetup;
  readonly kind: KindTraits;
  readonly stateMachine: StateMachine;
  readonly history: NodeHistory;
  readonly evidence?: EvidenceDeps | undefined;
  readonly skips?: Pick<SkipList, "filter"> | undefined;
  readonly level: { readonly current: FormatInfo | undefined };
  readonly system: NodeSystem;
  readonly logger: Logger;
}

/**
 * Prepares the continuous backup of a node that has not started.
 * @throws ReplicationError if the node lacks the backup's key, or is older than the backup
 */
export async function prepareArchive(
  deps: ArchiveDeps,
  log: LogStore,
): Promise<(host: ArchiveHost) => LogArchive> {
  const { setup, kind, stateMachine, system, logger } = deps;
  const backup = setup.backup as BackupSetup;
  const file = join(setup.directory, FILES.modifiedAt);
  const modifiedAt = existsSync(file) ? Number(readFileSync(file, "utf8")) : -1;
  const restoredFrom = readRestoredFrom(system.fileSystem, setup.directory);
  const lagAtStart = await checkStart({ ...deps, backup, log, restoredFrom });
  const { location } = backup;
  const completionFile = new CompletionFile(system.fileSystem, setup.directory, location.url);
  const claimFile = new ClaimFile(system.fileSystem, setup.directory, location.url);
  const isReplaceable =
    backup.restoresIfEmpty && setup.raft === undefined && setup.ha === undefined;
  if (!isReplaceable) await claimFile.remove();
  const wasUsed = completionFile.read() !== undefined;
  const volume = location.volume && { ...location.volume, isWritable: true, wasUsed };
  const archiverSetup: ArchiverSetup = {
    backup: { ...backup, location: { ...location, volume } },
    directory: setup.directory,
    modifiedAt,
    restoredFrom,
    runsUserCode: kind.runsUserCode,
    claimantId: isReplaceable ? setup.identity.diskId : undefined,
  };
  const start = backup.hasThread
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
      completionFile,
      requiresOwnership: backup.restoresIfEmpty,
      lagAtStart,
      copiesRegions: setup.raft?.region !== undefined,
      claimFile: isReplaceable ? claimFile : undefined,
      warnings: backup.warnings,
      formatLevel: () => deps.level.current?.level,
      replayLevel: kind.replayLevel,
      startedEmpty,
      digest: kind.hasIncrementalDigest ? undefined : throttledDigest(stateMachine, system),
      startArchiver: start,
    });
}

async function inThisThread(
  { system, logger }: ArchiveDeps,
  setup: ArchiverSetup,
): Promise<(source: ArchiveSource) => RunningArchiver> {
  const store =
    system.backupStore ?? (await openStore(setup.backup.location, system.timers, system.random));
  return (source) => {
    const archiver = startArchiver(setup, { ...system, source, store, logger });
    return { wake: () => archiver.wake(), stop: () => archiver.stop(), close: () => store.close() };
  };
}
