import { sendAdminCommand } from "../../replication/admin/send.js";
import type { ReplicatorClient } from "../../replication/client/replicator-client.js";
import { ReplicationError } from "../../replication/index.js";
import { delay, type Timers } from "../../runtime/index.js";
import {
  FEATURE_LEVELS,
  isFeatureEnabled,
  LEVEL_FIRST,
  LEVEL_NEWEST,
} from "../../storage/apply/format-level.js";
import { validateOperations } from "../../storage/graph/validate.js";
import type { LevelFeature } from "../../storage/index.js";
import type { ServiceStorage } from "./service-storage.js";

/**
 * A new cluster raises its format level automatically within this many log entries. A cluster with
 * a longer log waits for an operator to raise the level.
 */
const NEW_CLUSTER_ENTRIES_MAX = 1_000;
/** Maximum time that a write waits for a new cluster to raise its format level. */
const RAISE_MS_MAX = 5_000;
const POLL_MS = 50;

interface FormatLevelsDeps {
  readonly storage: Pick<ServiceStorage, "format" | "getWALPosition">;
  readonly timers: Timers;
  readonly replicator: Pick<ReplicatorClient, "mode" | "order">;
}

/** Gates features on the cluster's current format level. */
export class FormatLevels {
  readonly #deps: FormatLevelsDeps;
  /** The highest level seen in local storage. Levels never decrease, and asking costs a thread hop. */
  #reached = 0;

  constructor(deps: FormatLevelsDeps) {
    this.#deps = deps;
  }

  async allows(feature: LevelFeature): Promise<boolean> {
    return isFeatureEnabled(feature, await this.#currentLevel(FEATURE_LEVELS[feature]));
  }

  /**
   * Validates operations against the current format level. In a new cluster, first waits for the
   * automatic upgrade.
   * @throws ReplicationError `INVALID` for an operation that needs a higher level
   */
  async check(operations: unknown, required: number, signal?: AbortSignal): Promise<void> {
    const level = await this.#awaitLevel(required, signal);
    try {
      validateOperations(operations, level);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      throw new ReplicationError(error.code, `${error.message} at format level ${level}`, {
        ...error.details,
        hint: `nornicctl upgrade finish raises it to ${LEVEL_NEWEST}`,
      });
    }
  }

  /**
   * Throws unless the format level allows the feature. In a new cluster, first waits for the
   * automatic upgrade.
   * @param what - the feature's name in the error message
   * @throws ReplicationError `INVALID`
   */
  async require(feature: LevelFeature, what: string, signal?: AbortSignal): Promise<void> {
    const required = FEATURE_LEVELS[feature];
    const level = await this.#awaitLevel(required, signal);
    if (level >= required) return;
    const message = `${what} need format level ${required}, and the data has level ${level}: a member may still run an older version`;
    throw new ReplicationError("INVALID", message, {
      hint: `nornicctl upgrade finish raises it to ${LEVEL_NEWEST}`,
    });
  }

  async #awaitLevel(required: number, signal: AbortSignal | undefined): Promise<number> {
    const { storage, timers } = this.#deps;
    let level = await this.#currentLevel(required);
    for (let waitedMs = 0; level < required && waitedMs < RAISE_MS_MAX; waitedMs += POLL_MS) {
      if ((await storage.getWALPosition()).index > NEW_CLUSTER_ENTRIES_MAX) break;
      await delay(timers, POLL_MS, signal);
      level = await this.#currentLevel(required);
    }
    return level;
  }

  /**
   * Returns the cluster's format level. Local storage may lag or still be empty, so if its level is
   * below `required`, the level is fetched with the `upgrade status` admin command.
   */
  async #currentLevel(required: number): Promise<number> {
    if (this.#reached >= required) return this.#reached;
    const local = await this.#deps.storage.format?.();
    this.#reached = Math.max(this.#reached, local?.level ?? 0);
    if (local === undefined || local.level >= required) return local?.level ?? LEVEL_FIRST;
    const status = await sendAdminCommand(this.#deps.replicator, "upgrade status", { brief: true });
    const { level } = (status ?? local) as { readonly level?: unknown };
    return typeof level === "number" ? level : local.level;
  }
}
