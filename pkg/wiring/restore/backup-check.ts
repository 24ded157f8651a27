/** BK-31: a node without writes asks its backup before it starts a new database. */

import { join } from "node:path";
import { CompletionFile } from "../../backup/archive/completion-file.ts";
import { isActiveActive } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import { directoriesIn, FILES, PENDING_RESTORE, walDirectory } from "../../data-dir/layout.ts";
import { removeFile } from "../../data-dir/move-files.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { readStoredHistory } from "../../replication/history/history-file.ts";
import { lastWriteOf } from "../../replication/history/log-history.ts";
import { LogError } from "../../replication/ports/index.ts";
import { replaceFile } from "../../runtime/files.ts";
import { delay, type FileSystem, type Logger } from "../../runtime/index.ts";
import { readLog } from "../../wal/index.ts";
import { backupUrlOf } from "../backup/backup-setup.ts";
import type { NodeSystem } from "../node-system.ts";
import { type BackupContent, examineBackup } from "./backup-content.ts";
import { FOUNDER_WAIT_MS, mayBootstrap, surveyRole } from "./empty-cluster.ts";

const RETRY_MS = 1_000;
/** Each shows that the node has had its data, or is about to get it. */
const NOT_NEW = [FILES.rejoining, FILES.restoredFrom, ...Object.values(PENDING_RESTORE)];

export interface BackupCheckDeps {
  readonly config: Config;
  readonly system: NodeSystem;
  readonly logger: Logger;
  /** The index of the last entry in the node's state. */
  readonly appliedIndex: number;
  readonly signal: AbortSignal | undefined;
  onWaiting?(reason: string): void;
}

/** A log without writes. */
interface UnusedLog {
  readonly isEmpty: boolean;
  /** The id of its database, once a leader has committed an entry. */
  readonly origin: string | undefined;
}

/**
 * Returns once the node cannot start an empty database in the place of the backup's. Until the
 * backup has proved empty, a marker keeps the node from bootstrapping, and lets a later start with
 * `backup.restore_if_empty` restore.
 * @throws ReplicationError `CONFLICT`, or the reason of `signal`
 */
export async function checkBackup(deps: BackupCheckDeps): Promise<void> {
  const { config, system, logger } = deps;
  const { fileSystem, clock } = system;
  const log = unusedLogOf(deps);
  if (log === undefined || (log.origin === undefined && !mayBootstrap(config))) return;
  const restores = config.backup.restoreIfEmpty === true;
  // BK-17: such a node refuses writes unless it owns the backup.
  if (restores && !log.isEmpty) return;
  const marker = join(config.cluster.dataDir, FILES.restoreDeferred);
  if (log.isEmpty) {
    await fileSystem.makeDirectory(config.cluster.dataDir);
    await replaceFile(fileSystem, marker, []);
  }
  const deferAtMs = clock.monotonicMs() + FOUNDER_WAIT_MS;
  let content: BackupContent | undefined;
  for (let logged = ""; ;) {
    const role = await surveyRole(config, system);
    if (role.kind === "member" && (log.origin === undefined || role.hasWrites)) return;
    if (content?.kind !== "database") content = await examineBackup(config, system, log.origin);
    if (content.kind === "empty") {
      await removeFile(fileSystem, marker);
      return;
    }
    let reason = content.description;
    if (content.kind === "database") {
      if (restores) return;
      if (role.kind === "founder" || log.origin !== undefined) throw refusal(config, log, reason);
      const mayDefer = log.isEmpty && config.mode !== "ha_standby";
      if (mayDefer && (role.kind === "joiner" || clock.monotonicMs() >= deferAtMs)) return;
      reason += `, and the peers may have newer data${role.kind === "unknown" ? `: ${role.reason}` : ""}`;
    } else if (role.kind === "member") return;
    const text = `this node is empty and waits, because ${reason}`;
    if (text !== logged) logger.log("warn", "backup_awaited", `[backup] ${text}`);
    logged = text;
    deps.onWaiting?.(text);
    await delay(system.timers, Math.max(RETRY_MS, role.retryMs), deps.signal);
  }
}

/** @returns undefined if the node has, or has had, data */
function unusedLogOf({ config, system, appliedIndex }: BackupCheckDeps): UnusedLog | undefined {
  const { fileSystem } = system;
  const directory = config.cluster.dataDir;
  if (NOT_NEW.some((name) => fileSystem.exists(join(directory, name)))) return undefined;
  const log = readValidLog(config, fileSystem);
  if (log === undefined || appliedIndex > log.last.index || lastWriteOf(log) > 0) return undefined;
  if (log.last.index === 0) return { isEmpty: true, origin: undefined };
  const url = backupUrlOf(config, config.backup.url ?? "");
  if (new CompletionFile(fileSystem, directory, url).read() !== undefined) return undefined;
  const { origin } = readStoredHistory({ fileSystem, directory, log }).history;
  return { isEmpty: false, origin: origin?.id };
}

/** The start reports a corrupt log when it opens it. */
function readValidLog(config: Config, fileSystem: FileSystem) {
  try {
    return readLog({ fileSystem, directory: walDirectory(directoriesIn(config)) });
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}

function refusal(config: Config, { isEmpty }: UnusedLog, description: string): ReplicationError {
  const { dataDir, mode } = config;
  const [subject, where] =
    mode === "standalone" ? [`${dataDir} is`, ""] : ["all members are", " on every member"];
  const message = `no new database was started, because ${subject} empty, but ${description}`;
  const atStart =
    isEmpty && !isActiveActive(config)
      ? `set NORNICDB_BACKUP_RESTORE_IF_EMPTY=true${where}, or `
      : "";
  const hint = `check NORNICDB_DATA_DIR, and that its volume is mounted. To restore the backup, ${atStart}${manualRestore(config)}. To start a new database instead, set another NORNICDB_BACKUP_URL`;
  return new ReplicationError("CONFLICT", message, { hint });
}

function manualRestore({ mode }: Config): string {
  if (mode === "standalone") return "run nornicctl restore --force";
  const recover = mode === "ha_standby" ? "" : " and nornicctl recover --yes";
  return `stop all members, run nornicctl restore --force${recover} on one, and nornicctl rejoin --yes on the others`;
}
