import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { messageOf } from "../../base/message-of.js";
import type { Config, SettingName } from "../../config/index.js";
import type { Cancel, Logger, Timers } from "../../runtime/index.js";

const POLL_MS = 1_000;

/** The hashes of the certificate and secret files, by setting. */
export type SecretDigests = ReadonlyMap<SettingName, string>;

export interface SecretWatcher {
  close(): void;
}

interface WatcherDeps {
  readonly timers: Timers;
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
    } catch {
      // The file is unused in this mode, is being replaced, or was removed after the start.
    }
  }
  return digests;
}

export function changedFiles(before: SecretDigests, after: SecretDigests): SettingName[] {
  return [...after.keys()].filter((name) => before.get(name) !== after.get(name));
}

/**
 * Calls `onChange` when files have changed and then stayed the same for one poll, so that a
 * certificate and its key are read together. File events would miss Kubernetes' swap of a symbolic
 * link, and network file systems.
 */
export function pollSecretFiles(
  config: Config,
  { timers, digests = secretDigests(config) }: WatcherDeps,
  onChange: (changed: readonly SettingName[]) => Promise<void>,
): SecretWatcher {
  let handled = digests;
  let previous = digests;
  let cancel: Cancel | undefined;
  let isClosed = false;
  const poll = async (): Promise<void> => {
    const current = secretDigests(config);
    const changed = changedFiles(handled, current);
    if (changed.length > 0 && changedFiles(previous, current).length === 0) {
      handled = current;
      await onChange(changed);
    }
    previous = current;
    if (!isClosed) cancel = timers.after(POLL_MS, poll);
  };
  if (digests.size > 0) cancel = timers.after(POLL_MS, poll);
  return {
    close() {
      isClosed = true;
      cancel?.();
    },
  };
}

/** Calls `reload` after each change, and logs the result. If it throws, it must change nothing. */
export function watchSecretFiles(
  config: Config,
  deps: WatcherDeps & { readonly logger: Logger },
  reload: () => void | Promise<void>,
): SecretWatcher {
  return pollSecretFiles(config, deps, async (changed) => {
    try {
      await reload();
      deps.logger.log("info", "reloaded", `Changed: ${changed.join(", ")}`);
    } catch (error) {
      const text = `The previous contents of ${changed.join(", ")} stay in effect: ${messageOf(error)}`;
      deps.logger.log("error", "reload_failed", text);
    }
  });
}
