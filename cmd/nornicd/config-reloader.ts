import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import {
  type Config,
  ConfigError,
  changedSettings,
  LIVE_FILES,
  type LoadedConfig,
  renderProblems,
  type SettingName,
} from "../../pkg/config/index.js";
import type { Logger } from "../../pkg/runtime/index.js";
import { describeError } from "./describe-error.js";

export interface ConfigReloaderDeps {
  /** Loads the settings and validates the files they refer to. */
  readonly load: () => LoadedConfig;
  readonly started: LoadedConfig;
  readonly logger: Logger;
  /** Applies the settings atomically: on rejection nothing has changed. */
  readonly apply: (config: Config) => Promise<void>;
}

/** Reloads the settings of a running server and logs what changed. */
export class ConfigReloader {
  readonly #deps: ConfigReloaderDeps;
  #last: LoadedConfig;
  #files: ReadonlyMap<SettingName, string>;
  #running: Promise<void> = Promise.resolve();

  constructor(deps: ConfigReloaderDeps) {
    this.#deps = deps;
    this.#last = deps.started;
    this.#files = digests(deps.started);
  }

  /** Reloads are serialized. Never rejects. */
  reload(): Promise<void> {
    this.#running = this.#running.then(() => this.#reload());
    return this.#running;
  }

  async #reload(): Promise<void> {
    const { load, started, logger, apply } = this.#deps;
    try {
      const now = load();
      const files = digests(now);
      await apply(now.config);
      const { live, needsRestart } = changedSettings({ started, last: this.#last }, now);
      const renewed = LIVE_FILES.filter((name) => this.#files.get(name) !== files.get(name));
      this.#last = now;
      this.#files = files;
      for (const warning of now.warnings)
        logger.log("warn", "configuration_doubtful", renderProblems([warning]));
      const changed = [...new Set([...live, ...renewed])].sort();
      const text = changed.length === 0 ? "Nothing has changed" : `Changed: ${changed.join(", ")}`;
      logger.log("info", "reloaded", text);
      if (needsRestart.length === 0) return;
      const later = `Restart the node to apply: ${needsRestart.join(", ")}`;
      logger.log("warn", "restart_needed", later);
    } catch (error) {
      const reason =
        error instanceof ConfigError ? renderProblems(error.problems) : describeError(error);
      const kept = "Nothing was reloaded; the previous settings stay in effect";
      logger.log("error", "reload_failed", `${kept}: ${reason}`);
    }
  }
}

/** Hashes the reloadable files, whose contents can change while their paths do not. */
function digests({ values }: LoadedConfig): ReadonlyMap<SettingName, string> {
  const found = new Map<SettingName, string>();
  for (const name of LIVE_FILES) {
    const path = values[name];
    if (path === null) continue;
    try {
      found.set(name, createHash("sha256").update(readFileSync(path)).digest("hex"));
    } catch {
      // The file is unused in this mode, or validation has already reported it.
    }
  }
  return found;
}
