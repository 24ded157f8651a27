import type { Logger } from "./logger.js";
import type { Clock, Timers } from "./time.js";

/** The ports that most long-running components need. */
export interface RuntimeDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}
