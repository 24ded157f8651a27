import {
  type Config,
  ConfigError,
  changedSettings,
  type LoadedConfig,
  renderProblems,
} from "../../pkg/config/index.ts";
import type { HealthProblem } from "../../pkg/replication/problem.ts";
import type { Logger, Timers } from "../../pkg/runtime/index.ts";
import type { ConfigFileCheck } from "../../pkg/wiring/settings/config-file-check.ts";
import {
  afterReload,
  changedFiles,
  pollSecretFiles,
  type ReloadFailure,
  type SecretDigests,
  type SecretWatcher,
  secretDigests,
} from "../../pkg/wiring/settings/secret-files.ts";
import { describeError } from "./describe-error.ts";

export interface ConfigReloaderDeps {
  /** Loads the settings and validates the files they refer to. */
  readonly load: () => LoadedConfig;
  readonly started: LoadedConfig;
  /** The files as they were before the start. */
  readonly digests: SecretDigests;
  readonly configFile: ConfigFileCheck;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Applies the settings atomically: on rejection nothing has changed. */
  readonly apply: (config: Config) => Promise<void>;
  /** Applies the tokens file alone. @returns whether it is valid */
  readonly reloadTokens: (config: Config) => boolean;
}

/** Reloads the settings of a running server, also when a secret file changes, and logs what changed. */
export class ConfigReloader {
  readonly #deps: ConfigReloaderDeps;
  #last: LoadedConfig;
  #files: SecretDigests;
  #watcher: SecretWatcher | undefined;
  #running: Promise<ReloadFailure> = Promise.resolve(undefined);

  constructor(deps: ConfigReloaderDeps) {
    this.#deps = deps;
    this.#last = deps.started;
    this.#files = deps.digests;
    this.#watch(deps.digests);
  }

  problems(): readonly HealthProblem[] {
    return [...(this.#watcher?.problems() ?? []), ...this.#deps.configFile.problems()];
  }

  close(): void {
    this.#watcher?.close();
  }

  /** The backup rereads its files, but keeps their paths until a restart. */
  #inEffect({ config }: LoadedConfig): Config {
    return { ...config, backup: this.#deps.started.config.backup };
  }

  #watch(digests: SecretDigests): void {
    this.#watcher?.close();
    const reloadTokens = (): boolean => this.#deps.reloadTokens(this.#last.config);
    const deps = { timers: this.#deps.timers, logger: this.#deps.logger, digests, reloadTokens };
    this.#watcher = pollSecretFiles(this.#inEffect(this.#last), deps, () => this.reload());
  }

  /** Never rejects. Reloads are serialized. */
  reload(): Promise<ReloadFailure> {
    this.#running = this.#running.then(() => this.#reload());
    return this.#running;
  }

  async #reload(): Promise<ReloadFailure> {
    const { load, started, logger, apply } = this.#deps;
    try {
      const now = load();
      const files = afterReload(this.#files, secretDigests(this.#inEffect(now)));
      await apply(now.config);
      const { live, needsRestart } = changedSettings({ started, last: this.#last }, now);
      const renewed = changedFiles(this.#files, files);
      this.#last = now;
      this.#files = files;
      this.#watch(files);
      this.#deps.configFile.onReloaded();
      for (const warning of now.warnings)
        logger.log("warn", "configuration_doubtful", renderProblems([warning]));
      const changed = [...new Set([...live, ...renewed])].sort();
      const text = changed.length === 0 ? "Nothing has changed" : `Changed: ${changed.join(", ")}`;
      logger.log("info", "reloaded", text);
      if (needsRestart.length === 0) return undefined;
      const later = `Restart the node to apply: ${needsRestart.join(", ")}`;
      logger.log("warn", "restart_needed", later);
      return undefined;
    } catch (error) {
      const reason =
        error instanceof ConfigError ? renderProblems(error.problems) : describeError(error);
      this.#watcher?.applyTokens();
      const except = this.#last.config.authTokensFile === null ? "" : ", except for changed tokens";
      const kept = `Nothing was reloaded; the previous settings stay in effect${except}`;
      logger.log("error", "reload_failed", `${kept}: ${reason}`);
      return { error };
    }
  }
}
