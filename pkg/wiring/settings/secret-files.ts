import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { messageOf } from "../../base/message-of.ts";
import type { Config, SettingName } from "../../config/index.ts";
import { problem } from "../../replication/catalogue.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import type { Cancel, Logger, Timers } from "../../runtime/index.ts";

const POLL_MS = 1_000;
/** A failed reload is repeated after this many polls, because a certificate may have become valid. */
const RETRY_POLLS = 60;

const MISSING = "missing";
const UNREADABLE = "unreadable";
/** The digest in effect after an invalid tokens file, which equals that of no file. */
const PARTIAL = "partial";
const TOKENS = "auth_tokens_file";

/** The hash of each certificate and secret file, or `MISSING` or `UNREADABLE`, by setting. */
export type SecretDigests = ReadonlyMap<SettingName, string>;

export interface SecretWatcher {
  /** One problem for each file whose contents on disk are not those in effect. */
  readonly problems: () => readonly HealthProblem[];
  /** Call after a reload has failed: a changed tokens file takes effect nonetheless. */
  applyTokens(): void;
  close(): void;
}

interface WatcherDeps {
  readonly timers: Timers;
  readonly logger: Logger;
  /** The contents that are in effect. The default is the current ones. */
  readonly digests?: SecretDigests | undefined;
  /** Applies the tokens file alone, even if it is invalid. @returns whether it is valid */
  readonly reloadTokens: () => boolean;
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
      const stats = path ? statSync(path) : undefined;
      // A pipe can be read only once.
      if (path && (stats?.isFile() || stats?.isDirectory()))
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
  const effect =
    name === TOKENS
      ? "no token was added, and those without a valid line are revoked"
      : `its previous contents stay in effect${detail}`;
  const cause = `the file of ${name} ${state}, so ${effect}`;
  // Some deployments remove a file after the start.
  const isHarmless = digest === MISSING && name !== TOKENS;
  return problem("secret_not_loaded", cause, isHarmless ? { severity: "warning" } : {});
}

/**
 * Calls `onChange` when files have changed and then stayed the same for one poll, so that a
 * certificate and its key are read together. File events would miss Kubernetes' swap of a symbolic
 * link, and network file systems.
 */
export function pollSecretFiles(
  config: Config,
  { timers, logger, digests = secretDigests(config), reloadTokens }: WatcherDeps,
  onChange: (changed: readonly SettingName[]) => Promise<ReloadFailure>,
): SecretWatcher {
  let inEffect = digests;
  let handled = digests;
  let previous = digests;
  let cancel: Cancel | undefined;
  let isClosed = false;
  let failure: ReloadFailure;
  let pollsSinceReload = 0;
  let tokensApplied = digests.get(TOKENS);
  const applyTokens = (current: SecretDigests): void => {
    const digest = current.get(TOKENS);
    if (isClosed || digest === undefined || digest === tokensApplied) return;
    tokensApplied = digest;
    inEffect = new Map(inEffect).set(TOKENS, reloadTokens() && isRead(digest) ? digest : PARTIAL);
  };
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
      if (failure === undefined && isRead(current.get(TOKENS))) tokensApplied = current.get(TOKENS);
    }
    applyTokens(current);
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
    applyTokens() {
      const current = secretDigests(config);
      applyTokens(current);
      // The next poll must examine the file again, even if it has been restored by then.
      const digest = current.get(TOKENS);
      if (digest !== undefined) handled = new Map(handled).set(TOKENS, digest);
    },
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
      const text = `Could not reload ${changed.join(", ")}: ${messageOf(error)}`;
      deps.logger.log("error", "reload_failed", text);
      return { error };
    }
  });
}
