import type { Logger } from "./logger.ts";
import type { Clock, Timers } from "./time.ts";

/** The ports that most long-running components need. */
export interface RuntimeDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}
