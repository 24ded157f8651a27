/** The checks of the backup at every start. Unlike an empty node's, they do not wait for it. */

import { EncryptionRecord } from "../../backup/archive/encryption-record.ts";
import type { Catalog } from "../../backup/catalog.ts";
import { isEncrypted, KEY_REMEDY } from "../../backup/encryption.ts";
import { BackupError } from "../../backup/errors.ts";
import type { RestoredFrom } from "../../backup/index.ts";
import { BACKUP_LIMITS } from "../../backup/limits.ts";
import { readManifest, recentCatalog } from "../../backup/manifest.ts";
import { isOutdated, type LagTest } from "../../backup/ownership/outdated.ts";
import { isRequested } from "../../backup/ownership/replacement.ts";
import { Repository } from "../../backup/repository.ts";
import { openStore } from "../../backup/stores/open-store.ts";
import { beginsHistory } from "../../base/index.ts";
import { sh } from "../../base/shell.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { NodeHistory } from "../../replication/history/index.ts";
import type { LogStore, StateMachine } from "../../replication/ports/index.ts";
import type { NodeSetup } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";
import type { BackupSetup } from "./backup-setup.ts";

interface StartCheckDeps {
  readonly setup: NodeSetup;
  readonly backup: BackupSetup;
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly history: NodeHistory;
  readonly restoredFrom: RestoredFrom | undefined;
  readonly system: NodeSystem;
}

/**
 * BK-32, BK-33: refuses a start that would weaken or fork the backup. A member may lag behind the
 * backup, and so starts in any case.
 * @returns for such a member, whether a later history of its log still lacks what the backup has now
 * @throws ReplicationError `INVALID` without the backup's key, `CONFLICT` on an older disk
 */
export async function checkStart(deps: StartCheckDeps): Promise<LagTest | undefined> {
  const { setup, backup, history, restoredFrom, system } = deps;
  const { url } = backup.location;
  const record = new EncryptionRecord(system.fileSystem, setup.directory, url);
  const hasKey = backup.encryptionKey !== undefined;
  const isMember = setup.raft !== undefined || setup.ha !== undefined;
  const isCompared = !isMember && (await isComparable(deps));
  const catalog = await examine(deps, async (repository, listed) => {
    if (!hasKey && (await isEncrypted(listed, repository))) throw missingKey(url);
    if (isCompared) await requireCurrent(deps, repository, listed);
  });
  if (hasKey) await record.write();
  // The backup is not encrypted, so no leader has used the key that this node may have had.
  else if (catalog?.histories.some(({ snapshots }) => snapshots.length > 0)) record.remove();
  else if (record.exists()) throw missingKey(url);
  if (catalog === undefined || !isMember) return undefined;
  const lags: LagTest = (own) => isOutdated(own, catalog, restoredFrom);
  return lags(history.current()) ? lags : undefined;
}

/** Whether the log of a standalone node decides about its start. */
async function isComparable({
  backup,
  log,
  stateMachine,
  history,
}: StartCheckDeps): Promise<boolean> {
  // Such a node refuses writes instead, and may have to upload some to a superseded timeline.
  if (backup.restoresIfEmpty) return false;
  // The timeline of a restore begins only after this check.
  if (beginsHistory(log.hardState, log.last)) return false;
  // Without an id, `backup replace` could not name the node.
  if (stateMachine.lost !== undefined || !history.current().timelines.at(-1)?.id) return false;
  return (await stateMachine.getWALPosition()).index <= log.last.index;
}

async function requireCurrent(
  { setup: { dataDirectory }, history, restoredFrom }: StartCheckDeps,
  repository: Repository,
  catalog: Catalog,
): Promise<void> {
  const [current] = catalog.histories;
  const own = history.current();
  if (current === undefined || !isOutdated(own, catalog, restoredFrom)) return;
  const ids = own.timelines.flatMap(({ id }) => id ?? []);
  for (const id of catalog.replacements)
    if (ids.includes(id) && (await isRequested(repository, id))) return;
  const { url } = repository.store;
  const time = new Date(current.end.timeMs).toISOString();
  const message = `the node was not started, because ${dataDirectory} is older than its backup: the backup at ${url} holds this database up to ${time}, with entries that the directory lacks`;
  const replace = sh`nornicctl backup replace --from ${url} --with ${ids.at(-1) ?? ""} --data-dir ${dataDirectory}`;
  const hint = `check NORNICDB_DATA_DIR, and that the right volume is mounted. To restore the backup, run nornicctl restore --force. To use the directory as a copy, set another NORNICDB_BACKUP_URL. To give up the newer entries, run ${replace}`;
  throw new ReplicationError("CONFLICT", message, { hint });
}

function missingKey(url: string): ReplicationError {
  const message = `the node was not started, because the backup at ${url} is encrypted, and no key is set`;
  const field = "NORNICDB_BACKUP_ENCRYPTION_KEY_FILE";
  return new ReplicationError("INVALID", message, { field, hint: KEY_REMEDY });
}

/**
 * Lists the backup and runs `check`.
 * @returns undefined if the backup cannot be read in time
 */
async function examine(
  { backup, system: { backupStore, timers, random } }: StartCheckDeps,
  check: (repository: Repository, catalog: Catalog) => Promise<void>,
): Promise<Catalog | undefined> {
  // The check of a directory's volume would block this thread on a hung mount.
  const location = { ...backup.location, volume: undefined };
  const store = backupStore ?? (await openStore(location, timers, random));
  const repository = new Repository(store, backup.encryptionKey, random);
  const expiry = Promise.withResolvers<undefined>();
  const expire = (): void => expiry.resolve(undefined);
  let cancel = timers.after(BACKUP_LIMITS.startResponseMs, expire);
  try {
    const manifest = await Promise.race([
      readManifest(repository),
      expiry.promise.then(() => null),
    ]);
    if (manifest === null) return undefined;
    cancel();
    cancel = timers.after(BACKUP_LIMITS.startListingMs, expire);
    const listing = recentCatalog(repository, manifest);
    const result = listing.then(({ catalog }) => check(repository, catalog).then(() => catalog));
    return await Promise.race([result, expiry.promise]);
  } catch (error) {
    if (error instanceof BackupError) return undefined;
    throw error;
  } finally {
    cancel();
    if (backupStore === undefined) store.close();
  }
}
