import { accessSync, constants, existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { isEncrypted, KEY_REMEDY } from "../../../pkg/backup/encryption.ts";
import { BackupError } from "../../../pkg/backup/errors.ts";
import { leftBehindText, writesLeftBehind } from "../../../pkg/backup/left-behind.ts";
import { planRecovery } from "../../../pkg/backup/recovery/plan.ts";
import { originOf } from "../../../pkg/backup/recovery/replay.ts";
import { chooseHistory } from "../../../pkg/backup/recovery/target.ts";
import { Repository } from "../../../pkg/backup/repository.ts";
import { openStore } from "../../../pkg/backup/stores/open-store.ts";
import { gapWarnings, keyWarnings } from "../../../pkg/backup/warnings.ts";
import { sh } from "../../../pkg/base/shell.ts";
import type { Config } from "../../../pkg/config/index.ts";
import { systemRandom } from "../../../pkg/runtime/node/random.ts";
import { systemClock, systemTimers } from "../../../pkg/runtime/node/time.ts";
import { backupUrlOf, toBackupAccess } from "../../../pkg/wiring/backup/backup-setup.ts";
import { locationWarnings } from "../../../pkg/wiring/backup/location-warnings.ts";
import type { Client } from "../client.ts";
import { backupStatus } from "../commands/backup-status.ts";
import { object } from "../response-fields.ts";
import { nearestExistingDirectory } from "./data.ts";
import type { Finding } from "./finding.ts";

const name = "backup";

const warn = (detail: string): Finding => ({ name, status: "warn", detail });

/** Reports what the running node says about the backup, and whether these settings can restore it. */
export async function checkBackup(
  config: Config,
  node: Client | undefined,
): Promise<readonly Finding[]> {
  if (config.backup.url === null || config.witness) return [];
  const url = backupUrlOf(config, config.backup.url);
  const reported = node === undefined ? [] : await askNode(node);
  if (reported[0]?.status === "fail") return reported;
  const found = [...(await checkStore(config, url)), ...locationWarnings(config, url).map(warn)];
  if (reported.length === 0 || found[0]?.status === "fail") return found;
  const isNew = (one: Finding) => reported.every(({ detail }) => detail !== one.detail);
  return [...reported, ...found.filter((one) => one.status === "warn" && isNew(one))];
}

async function askNode(client: Client): Promise<readonly Finding[]> {
  const { backup } = object((await client.json("/health", { alsoOk: [503] })).replication);
  if (backup === undefined)
    return [
      { ...warn("the running node reports no backup"), next: "restart it with these settings" },
    ];
  const { text, isFailing, warnings } = await backupStatus(client, object(backup));
  return [{ name, status: isFailing ? "fail" : "ok", detail: text }, ...warnings.map(warn)];
}

async function checkStore(config: Config, url: string): Promise<readonly Finding[]> {
  const { location, encryptionKey } = toBackupAccess(config, url);
  const misowned = location.s3 === undefined ? checkOwners(config, fileURLToPath(url)) : [];
  if (misowned.length > 0) return misowned;
  const s3 = location.s3 && { ...location.s3, failsFast: true };
  const store = await openStore({ ...location, s3 }, systemTimers, systemRandom);
  try {
    const repository = new Repository(store, encryptionKey, systemRandom);
    const catalog = await repository.catalog();
    // The node creates the directories that are missing.
    if (s3 === undefined) accessSync(nearestExistingDirectory(fileURLToPath(url)), constants.W_OK);
    if (catalog.histories.length === 0) return [warn(`${url} has no backup yet`)];
    if (!repository.isEncrypted && (await isEncrypted(catalog, repository))) {
      const detail = `${url} is encrypted, and no key is set`;
      return [{ name, status: "fail", detail, next: KEY_REMEDY }];
    }
    const history = chooseHistory(catalog, url, {});
    const { index, timeMs } = history.end;
    await originOf(planRecovery(history, index), repository);
    const age = (Math.max(0, systemClock.wallMs() - timeMs) / 1_000).toFixed(1);
    const warnings = [
      ...gapWarnings(catalog),
      ...writesLeftBehind(catalog).map(leftBehindText),
      ...(await keyWarnings(catalog, repository)),
    ];
    const detail = `${url}: up to ${index}, ${age} s old`;
    return [{ name, status: "ok", detail }, ...warnings.map(warn)];
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    return [{ name, status: "fail", detail: error.message, next: error.hint }];
  } finally {
    store.close();
  }
}

/** A start as root may have left a directory that the node's user cannot use, although root can. */
function checkOwners({ dataDir }: Config, root: string): Finding[] {
  if (!existsSync(root)) return [];
  const uid = [dataDir, root]
    .map((path) => statSync(path, { throwIfNoEntry: false })?.uid)
    .find(Boolean);
  const directory = uid === undefined ? undefined : findDirectoryOfRoot(root);
  if (uid === undefined || directory === undefined) return [];
  const detail = `${directory} belongs to root, so user ${uid} cannot write the backup`;
  return [{ name, status: "fail", detail, next: sh`chown -R ${uid} ${root}` }];
}

function findDirectoryOfRoot(parent: string): string | undefined {
  try {
    for (const entry of readdirSync(parent, { withFileTypes: true })) {
      if (!entry.isDirectory() || entry.name === "lost+found") continue;
      const path = join(parent, entry.name);
      const { uid, mode } = statSync(path);
      const found = uid === 0 && (mode & 0o077) === 0 ? path : findDirectoryOfRoot(path);
      if (found !== undefined) return found;
    }
  } catch {
    // The listing of the backup reports why a directory cannot be read.
  }
  return undefined;
}
