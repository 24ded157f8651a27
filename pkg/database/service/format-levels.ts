import { sendAdminCommand } from "../../replication/admin/send.js";
import type { ReplicatorClient } from "../../replication/client/replicator-client.js";
import { ReplicationError } from "../../replication/index.js";
import { RAISE_VERSION_ACTION } from "../../replication/ports/index.js";
import type { ApplyOptions } from "../../replication/replicator.js";
import { type Clock, delay, type Timers } from "../../runtime/index.js";
import {
  FEATURE_LEVELS,
  isFeatureEnabled,
  LEVEL_FIRST,
  LEVEL_NEWEST,
} from "../../storage/apply/format-level.js";
import { validateOperations } from "../../storage/graph/validate.js";
import type { LevelFeature } from "../../storage/index.js";
import type { ServiceStorage } from "./service-storage.js";

/** By default, how long a write looks for the leader that chooses a new cluster's format level. */
const SETTLE_MS_MAX = 5_000;
const RETRY_MS = 100;
const RETRIED: readonly string[] = ["NO_LEADER", "NOT_LEADER", "NO_QUORUM", "COMMIT_UNKNOWN"];

interface FormatLevelsDeps {
  readonly storage: Pick<ServiceStorage, "format">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly replicator: Pick<ReplicatorClient, "mode" | "order" | "read">;
}

/** Gates features on the cluster's current format level. */
export class FormatLevels {
  readonly #deps: FormatLevelsDeps;
  /** The highest level seen in local storage. Levels never decrease, and asking costs a thread hop. */
  #reached = 0;
  #isSettled = false;

  constructor(deps: FormatLevelsDeps) {
    this.#deps = deps;
  }

  async allows(feature: LevelFeature): Promise<boolean> {
    return isFeatureEnabled(feature, await this.#currentLevel(FEATURE_LEVELS[feature]));
  }

  async hasReached(feature: LevelFeature): Promise<boolean> {
    if (!isFeatureEnabled(feature, this.#reached))
      this.#reached = Math.max(this.#reached, (await this.#deps.storage.format?.())?.level ?? 0);
    return isFeatureEnabled(feature, this.#reached);
  }

  /**
   * Validates operations against the current format level.
   * @throws ReplicationError `INVALID` for an operation that needs a higher level
   */
  async check(operations: unknown, required: number, wait?: ApplyOptions): Promise<void> {
    const level = await this.#awaitLevel(required, wait);
    try {
      validateOperations(operations, level);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      throw new ReplicationError(error.code, `${error.message} at format level ${level}`, {
        ...error.details,
        reason: "format_level",
        hint: `nornicctl upgrade finish raises it to ${LEVEL_NEWEST}`,
      });
    }
  }

  /**
   * Throws unless the format level allows the feature.
   * @param what - the feature's name in the error message
   * @throws ReplicationError `INVALID`
   */
  async require(feature: LevelFeature, what: string, wait?: ApplyOptions): Promise<void> {
    const required = FEATURE_LEVELS[feature];
    const level = await this.#awaitLevel(required, wait);
    if (level >= required) return;
    const message = `${what} need format level ${required}, and the data has level ${level}: a member may still run an older version`;
    throw new ReplicationError("INVALID", message, {
      reason: "format_level",
      hint: `nornicctl upgrade finish raises it to ${LEVEL_NEWEST}`,
    });
  }

  /**
   * UP-4: has the leader of a new cluster choose its level, and waits until this node has applied
   * it. Call before preparing a write whose form depends on the level.
   */
  async settle(wait?: ApplyOptions): Promise<void> {
    const { storage, replicator } = this.#deps;
    if (this.#isSettled || replicator.mode() === "standalone") return;
    const mayBeNew = (await storage.format?.())?.level === LEVEL_FIRST;
    if (mayBeNew) await this.#negotiate(wait);
    this.#isSettled = true;
  }

  async #negotiate({ signal, timeoutMs }: ApplyOptions = {}): Promise<void> {
    const { replicator, clock, timers } = this.#deps;
    const deadlineMs = clock.monotonicMs() + (timeoutMs || SETTLE_MS_MAX);
    for (;;) {
      try {
        await replicator.order(RAISE_VERSION_ACTION, {}, { signal }).catch((error: unknown) => {
          // The leader's release does not know the command.
          if (!(error instanceof ReplicationError && error.code === "CONFLICT")) throw error;
        });
        await replicator.read("LEADER", { signal });
        return;
      } catch (error) {
        if (!(error instanceof ReplicationError && RETRIED.includes(error.code))) throw error;
        if (clock.monotonicMs() >= deadlineMs) {
          const message = `the write was not sent: ${error.message}`;
          throw new ReplicationError("NO_LEADER", message, { retryAfterMs: RETRY_MS });
        }
      }
      await delay(timers, RETRY_MS, signal);
    }
  }

  async #awaitLevel(required: number, wait: ApplyOptions | undefined): Promise<number> {
    if (this.#reached < required) await this.settle(wait);
    return this.#currentLevel(required);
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
