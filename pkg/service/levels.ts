import { ReplicationError } from "../replication/index.js";
import { delay, type Timers } from "../runtime/index.js";
import type { LevelFeature } from "../storage/index.js";
import {
  FEATURE_LEVELS,
  isFeatureEnabled,
  LEVEL_FIRST,
  LEVEL_NEWEST,
  validateOperations,
} from "../storage/index.js";
import type { AdminActions } from "./service.js";
import type { ServiceStorage } from "./service-storage.js";

/**
 * A new cluster raises its format level within this many entries. An older one waits for an
 * operator.
 */
const FIRST_ENTRIES = 1_000;
/** Maximum time that a write waits for a new cluster to raise its format level. */
const RAISE_MS_MAX = 5_000;
const LOOK_MS = 50;

interface LevelsParts {
  readonly storage: Pick<ServiceStorage, "format" | "getWALPosition">;
  readonly timers: Timers;
  readonly actions: AdminActions;
}

/** Gates features on the cluster's current format level. */
export class Levels {
  readonly #parts: LevelsParts;

  constructor(parts: LevelsParts) {
    this.#parts = parts;
  }

  async allows(feature: LevelFeature): Promise<boolean> {
    return isFeatureEnabled(feature, await this.#inForce(FEATURE_LEVELS[feature]));
  }

  /**
   * Validates operations against the current format level. In a new cluster, first waits for the
   * automatic upgrade.
   * @throws ReplicationError `INVALID` for an operation that needs a higher level
   */
  async check(operations: unknown, wanted: number, signal?: AbortSignal): Promise<void> {
    const level = await this.#awaitLevel(wanted, signal);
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
   * Requires a feature, and waits as `check` does.
   * @param what - the feature's name in the error message
   * @throws ReplicationError `INVALID`
   */
  async need(feature: LevelFeature, what: string, signal?: AbortSignal): Promise<void> {
    const wanted = FEATURE_LEVELS[feature];
    const level = await this.#awaitLevel(wanted, signal);
    if (level >= wanted) return;
    const message = `${what} need format level ${wanted}, and the data has level ${level}: a member may still run an older version`;
    throw new ReplicationError("INVALID", message, {
      hint: `nornicctl upgrade finish raises it to ${LEVEL_NEWEST}`,
    });
  }

  async #awaitLevel(wanted: number, signal: AbortSignal | undefined): Promise<number> {
    const { storage, timers } = this.#parts;
    let level = await this.#inForce(wanted);
    for (let waitedMs = 0; level < wanted && waitedMs < RAISE_MS_MAX; waitedMs += LOOK_MS) {
      if ((await storage.getWALPosition()).index > FIRST_ENTRIES) break;
      await delay(timers, LOOK_MS, signal);
      level = await this.#inForce(wanted);
    }
    return level;
  }

  /** Local storage may lag or still be empty, so a level below `wanted` is confirmed by the node. */
  async #inForce(wanted: number): Promise<number> {
    const here = await this.#parts.storage.format?.();
    if (here === undefined || here.level >= wanted) return here?.level ?? LEVEL_FIRST;
    const status = await this.#parts.actions["upgrade status"]?.({ brief: true });
    const { level } = (status ?? here) as { readonly level?: unknown };
    return typeof level === "number" ? level : here.level;
  }
}
