import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ArchiveSchedule, SnapshotOrigin, StoreLocation } from "../../backup/index.ts";
import { isActiveActive } from "../../config/config.ts";
import type { Config, Secret } from "../../config/index.ts";
import type { StoredIdentity } from "../../data-dir/identity.ts";
import { FILES } from "../../data-dir/layout.ts";
import { STORED_GRAPH, storedKind } from "../../data-dir/stored-kinds.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { locationWarnings } from "./location-warnings.ts";

/** What is needed to read or write a backup. */
export interface BackupAccess {
  readonly location: StoreLocation;
  readonly encryptionKey: string | undefined;
}

/** The continuous backup of a node, as plain data that can be sent to a worker thread. */
export interface BackupSetup extends BackupAccess {
  readonly schedule: ArchiveSchedule;
  readonly origin: SnapshotOrigin;
  readonly encryptionKeyFile: string | null;
  readonly restoresIfEmpty: boolean;
  readonly logBytesMax: number;
  readonly warnings: readonly string[];
  /** Whether the archiver gets a thread of its own. */
  readonly hasThread: boolean;
}

const KEY_FIELD = "NORNICDB_BACKUP_ENCRYPTION_KEY_FILE";
const KEY_CHARS_MIN = 32;
const FREE_BYTES_MIN = 64 * 1024 * 1024;

/** @throws ReplicationError `INVALID` if a secret is missing or unreadable */
export function toBackupSetup(config: Config, identity: StoredIdentity): BackupSetup | undefined {
  const { url, intervalMs, snapshotIntervalMs, retentionMs, snapshotsMin } = config.backup;
  if (url === null) return undefined;
  const { nodeId, clusterId, state = STORED_GRAPH.name } = identity;
  const { location, encryptionKey } = toBackupAccess(config, backupUrlOf(config, url));
  const { appendOnly = false } = config.backup;
  return {
    location: { ...location, s3: location.s3 && { ...location.s3, failsFast: true } },
    encryptionKey,
    encryptionKeyFile: config.backup.encryptionKeyFile,
    restoresIfEmpty: config.backup.restoreIfEmpty === true,
    schedule: { intervalMs, snapshotIntervalMs, retentionMs, snapshotsMin, appendOnly },
    origin: {
      clusterId,
      nodeId,
      model: (isActiveActive(config) && storedKind(state).regionName) || state,
    },
    logBytesMax: config.backup.logBytesMax,
    warnings: locationWarnings(config, location.url),
    hasThread: config.cluster.threads === "worker",
  };
}

/** An active-active region has its own log, and so its own backup below the common URL. */
export function backupUrlOf({ mode, region }: Config, url: string): string {
  const base = url.replace(/\/+$/, "");
  return isActiveActive({ mode, region }) ? `${base}/${region.id}` : base;
}

/** @throws ReplicationError `INVALID` if a secret is missing or unreadable */
export function toBackupAccess(
  { backup, cluster, diskReserveBytes }: Config,
  url: string,
): BackupAccess {
  const encryptionKey = checkKey(
    readSecret(backup.encryptionKey, backup.encryptionKeyFile, KEY_FIELD),
  );
  const s3 = url.startsWith("s3:") ? toS3Access(backup.s3) : undefined;
  const freeBytesMin = FREE_BYTES_MIN + 2 * diskReserveBytes;
  const volume = { path: join(cluster.dataDir, FILES.backupVolume) };
  return { location: { url, s3, freeBytesMin, volume }, encryptionKey };
}

/** @throws ReplicationError `INVALID` if the key is too short */
export function checkKey(key: string | undefined): string | undefined {
  if (key === undefined || key.length >= KEY_CHARS_MIN) return key;
  const hint = "create a key with openssl rand -base64 32";
  const message = `${KEY_FIELD} holds fewer than ${KEY_CHARS_MIN} characters`;
  throw new ReplicationError("INVALID", message, { field: KEY_FIELD, hint });
}

function toS3Access(s3: Config["backup"]["s3"]): StoreLocation["s3"] {
  const required = (value: string | null | undefined, field: string): string => {
    if (value) return value;
    const details = { field, hint: `set ${field}` };
    throw new ReplicationError("INVALID", `an s3:// URL needs ${field}`, details);
  };
  const field = "NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY";
  const secret = readSecret(s3.secretAccessKey, s3.secretAccessKeyFile, `${field}_FILE`);
  const idField = "NORNICDB_BACKUP_S3_ACCESS_KEY_ID";
  const id = s3.accessKeyId ?? readSecret(null, s3.accessKeyIdFile ?? null, `${idField}_FILE`);
  return {
    endpoint: required(s3.endpoint, "NORNICDB_BACKUP_S3_ENDPOINT"),
    region: s3.region,
    ca: trustedCertificates(s3.caFile ?? null),
    caFile: s3.caFile,
    proxy: proxyOf(s3),
    addressing: s3.addressing,
    serverSideEncryption: s3.serverSideEncryption,
    kmsKeyId: s3.kmsKeyId,
    retryTimeoutMs: s3.retryTimeoutMs,
    accessKeyIdFile: s3.accessKeyIdFile,
    secretAccessKeyFile: s3.secretAccessKeyFile,
    ...((id !== undefined || secret !== undefined) && {
      accessKeyId: required(id, idField),
      secretAccessKey: required(secret, field),
    }),
  };
}

function trustedCertificates(caFile: string | null): string | undefined {
  const { AWS_CA_BUNDLE, NODE_EXTRA_CA_CERTS } = process.env;
  const own = readSecret(null, caFile, "NORNICDB_BACKUP_S3_CA_FILE") ?? readBundle(AWS_CA_BUNDLE);
  // An explicit list would otherwise replace the extra certificates.
  return own && `${own}\n${readBundle(NODE_EXTRA_CA_CERTS) ?? ""}`;
}

/** Other programs share these variables, so a wrong path does not stop the start. */
function readBundle(file: string | undefined): string | undefined {
  try {
    return file ? readFileSync(file, "utf8").trim() : undefined;
  } catch {
    return undefined;
  }
}

function proxyOf({ proxy, endpoint }: Config["backup"]["s3"]): string | undefined {
  const url = proxy?.reveal();
  if (url === undefined) return undefined;
  if (/^https?:\/\//.test(url) && URL.canParse(url) && endpoint?.startsWith("https:")) return url;
  const field = "NORNICDB_BACKUP_S3_PROXY";
  const message = `${field} must be an http:// or https:// URL, and needs an https:// endpoint`;
  throw new ReplicationError("INVALID", message, { field, hint: "correct it, or unset it" });
}

function readSecret(given: Secret | null, file: string | null, field: string): string | undefined {
  try {
    return file === null ? given?.reveal() : readFileSync(file, "utf8").trim();
  } catch (cause) {
    const message = `${field} cannot be read: ${(cause as Error).message}`;
    const hint = "correct the path or the file's permissions";
    throw new ReplicationError("INVALID", message, { field, hint }, { cause });
  }
}
