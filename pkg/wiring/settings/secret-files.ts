import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { messageOf } from "../../base/message-of.js";
import type { Config, SettingName } from "../../config/index.js";
import { ReplicationError } from "../../replication/errors.js";
import { problem } from "../../replication/health/catalogue.js";
import type { HealthProblem } from "../../replication/health/problem.js";
import type { Cancel, Logger, Timers } from "../../runtime/index.js";

const POLL_MS = 1_000;
/** A failed reload is repeated after this many polls, because a certificate may have become valid. */
const RETRY_POLLS = 60;

const MISSING = "missing";
const UNREADABLE = "unreadable";

/** The hash of each certificate and secret file, or `MISSING` or `UNREADABLE`, by setting. */
export type SecretDigests = ReadonlyMap<SettingName, string>;

export interface SecretWatcher {
  /** One problem for each file whose contents on disk are not those in effect. */
  readonly problems: () => readonly HealthProblem[];
  close(): void;
}

interface WatcherDeps {
  readonly timers: Timers;
  readonly logger: Logger;
  /** The contents that are in effect. The default is the current ones. */
  readonly digests?: SecretDigests | undefined;
}

export function secretDigests(config: Config): SecretDigests {
  const { authTokensFile, clientTls, cluster, tls, backup } = config;
  const files: readonly (readonly [SettingName, string | null | undefined])[] = [
    ["auth_tokens_file", authTokensFile],
    ["backup.encryption_key_file", backup.encryptionKeyFile],
    ["backup.s3.access_key_id_file", backup.s3.accessKeyIdFile],
    ["backup.s3.secret_access_key_file", backup.s3.secretAccessKeyFile],
    ["cluster.previous_secret_file", cluster.previousSecretFile],
    ["cluster.secret_file", cluster.secretFile],
    ["cluster.tls.ca_file", tls.caFile],
    ["cluster.tls.cert_file", tls.certFile],
    ["cluster.tls.key_file", tls.keyFile],
    ["tls.cert_file", clientTls.certFile],
    ["tls.key_file", clientTls.keyFile],
  ];
  const digests = new Map<SettingName, string>();
  for (const [name, path] of files) {
    try {
      // A pipe can be read only once.
      if (path && statSync(path).isFile())
        digests.set(name, createHash("sha256").update(readFileSync(path)).digest("hex"));
    } catch (error) {
      digests.set(name, (error as NodeJS.ErrnoException).code === "ENOENT" ? MISSING : UNREADABLE);
    }
  }
  return digests;
}

const isRead = (digest: string | undefined): boolean => digest !== MISSING && digest !== UNREADABLE;

export function changedFiles(before: SecretDigests, after: SecretDigests): SettingName[] {
  return [...after.keys()].filter((name) => before.get(name) !== after.get(name));
}

/** The contents in effect after a successful reload: a file that was not read keeps its old ones. */
export function afterReload(before: SecretDigests, onDisk: SecretDigests): SecretDigests {
  return new Map(
    [...onDisk].map(([name, digest]) => [name, (!isRead(digest) && before.get(name)) || digest]),
  );
}

/** The error of a reload; undefined if the new contents are in effect. */
export type ReloadFailure = { readonly error: unknown } | undefined;

/** Health needs no credentials, so the cause omits an error that may quote the file. */
function notLoaded(name: SettingName, digest: string | undefined, error?: unknown): HealthProblem {
  const state = isRead(digest) ? "has changed, but the reload failed" : `is ${digest}`;
  const isPublic = error instanceof ReplicationError && error.details.reason === "certificate";
  const detail = isPublic && isRead(digest) ? `: ${error.message}` : "";
  const cause = `the file of ${name} ${state}, so its previous contents stay in effect${detail}`;
  // Some deployments remove a file after the start.
  return problem("secret_not_loaded", cause, digest === MISSING ? { severity: "warning" } : {});
}

/**
 * Calls `onChange` when files have changed and then stayed the same for one poll, so that a
 * certificate and its key are read together. File events would miss Kubernetes' swap of a symbolic
 * link, and network file systems.
 */
export function pollSecretFiles(
  config: Config,
  { timers, logger, digests = secretDigests(config) }: WatcherDeps,
  onChange: (changed: readonly SettingName[]) => Promise<ReloadFailure>,
): SecretWatcher {
  let inEffect = digests;
  let handled = digests;
  let previous = digests;
  let cancel: Cancel | undefined;
  let isClosed = false;
  let failure: ReloadFailure;
  let pollsSinceReload = 0;
  const handle = async (current: SecretDigests): Promise<void> => {
    const changed = changedFiles(handled, current);
    for (const name of changed)
      if (current.get(name) === UNREADABLE)
        logger.log("error", "reload_failed", `Not reloaded: ${notLoaded(name, UNREADABLE).cause}`);
    pollsSinceReload += 1;
    const isRetry =
      failure !== undefined && changed.length === 0 && pollsSinceReload >= RETRY_POLLS;
    const due = isRetry ? changedFiles(inEffect, current) : changed;
    const readable = due.filter((name) => isRead(current.get(name)));
    if (readable.length > 0) {
      pollsSinceReload = 0;
      failure = await onChange(readable);
      if (failure === undefined) inEffect = afterReload(inEffect, current);
    }
    handled = current;
  };
  const poll = async (): Promise<void> => {
    const current = secretDigests(config);
    if (changedFiles(previous, current).length === 0) await handle(current);
    previous = current;
    if (!isClosed) cancel = timers.after(POLL_MS, poll);
  };
  if (digests.size > 0) cancel = timers.after(POLL_MS, poll);
  return {
    problems: () =>
      changedFiles(inEffect, handled).map((name) =>
        notLoaded(name, handled.get(name), failure?.error),
      ),
    close() {
      isClosed = true;
      cancel?.();
    },
  };
}

/** Calls `reload` after each change, and logs the result. If it throws, it must change nothing. */
export function watchSecretFiles(
  config: Config,
  deps: WatcherDeps,
  reload: () => void | Promise<void>,
): SecretWatcher {
  return pollSecretFiles(config, deps, async (changed) => {
    try {
      await reload();
      deps.logger.log("info", "reloaded", `Changed: ${changed.join(", ")}`);
      return undefined;
    } catch (error) {
      const text = `The previous contents of ${changed.join(", ")} stay in effect: ${messageOf(error)}`;
      deps.logger.log("error", "reload_failed", text);
      return { error };
    }
  });
}
