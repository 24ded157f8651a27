import type { LogIndex } from "../../base/index.ts";
import type { Logger } from "../../runtime/index.ts";
import { differences } from "./core/judge.ts";

/** A replica's shard checksums around a repair, and the correct ones, at one log index. */
export interface RepairDigests {
  /** The checksums before the repair. Undefined if the replica had no usable state. */
  readonly before: readonly number[] | undefined;
  readonly after: readonly number[];
  readonly correct: readonly number[];
}

export const DIVERGENCE_CAUSES =
  "the state was changed outside apply, for example by a read, or apply is not deterministic";

export const NOT_DETERMINISTIC_HINT =
  "only apply may change the state, and it must depend only on the state and the command, not on a clock, randomness or the environment; fix the application and restart";

/**
 * VF-18: diagnoses a state machine bug (an incomplete snapshot or nondeterministic apply) when a
 * replica still differs after a repair, or diverges again.
 */
export class DivergenceDiagnosis {
  readonly #logger: Logger;
  #hasDiverged = false;
  #hasRejected = false;
  #defect: string | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Stays set until the process restarts, because only a code change fixes it. */
  get defect(): string | undefined {
    return this.#defect;
  }

  /** This node's code rejected the command at `index`, which the leader acknowledged. */
  onRejected(index: number): void {
    this.#hasRejected = true;
    this.#report(
      "outcome_changed",
      `this release rejected entry ${index}, which another node accepted and acknowledged`,
      {
        index,
        hint: "the write is kept; restart this node with the release that accepts it, and give the next change of apply a new version",
      },
    );
  }

  onRepaired(index: LogIndex, { before, after, correct }: RepairDigests): void {
    if (this.#hasRejected) return;
    if (differences(after, correct).length > 0) {
      this.#report(
        "snapshot_incomplete",
        "the snapshot is incomplete: the restored state differs from the state of its sender",
        {
          index,
          hint: "snapshot() and restore() must cover the whole state; fix them and restart",
        },
      );
    } else if (before !== undefined && differences(before, correct).length > 0) {
      if (this.#hasDiverged) {
        this.#report(
          "apply_not_deterministic",
          `this replica diverged again after a repair: ${DIVERGENCE_CAUSES}`,
          { index, hint: NOT_DETERMINISTIC_HINT },
        );
      }
      this.#hasDiverged = true;
    }
  }

  #report(event: string, defect: string, fields: { index: number; hint: string }): void {
    if (this.#defect === defect) return;
    this.#defect = defect;
    this.#logger.log("error", event, `[verification] This node is not ready: ${defect}`, fields);
  }
}
