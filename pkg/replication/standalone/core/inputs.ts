import type { Position } from "../../../base/index.ts";
import type { HardState } from "../../ports/index.ts";

/** The startup event of standalone mode: the state recovered from disk. */
export interface StandaloneInput {
  readonly kind: "recovered";
  readonly hard: HardState;
  readonly last: Position;
  readonly applied: Position;
  /** The format level of a new log. Undefined if the state machine has no levels. */
  readonly newest?: number | undefined;
  /** The names of the commands that a newly created log accepts. */
  readonly commands?: readonly string[] | undefined;
}
