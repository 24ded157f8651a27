import type { Position } from "../../../base/index.js";
import type { HardState } from "../../ports/index.js";

/** The startup event of standalone mode: the state recovered from disk. */
export interface StandaloneInput {
  readonly kind: "recovered";
  readonly hard: HardState;
  readonly last: Position;
  readonly applied: Position;
  /**
   * The format level (the version of the rules by which entries are applied) at which a new log
   * starts; undefined if the state machine has no levels.
   */
  readonly newest?: number | undefined;
}
