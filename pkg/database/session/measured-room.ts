import { hasMeasuredRoom, measureRoom } from "../../admin/memory/process-budget.ts";
import type { ByteBudget, MemoryPlan } from "../../base/index.ts";

const MIB = 1024 * 1024;
/** The following sizes are shares of the plan's `workBytes`. */
const MEASURE_EVERY = 1 / 128;
/** The room that a growing statement needs after a collection, for all workers' next steps. */
const STATEMENT_ROOM = 1 / 7;
/** A collection must free this much beyond its trigger, or each step would cause another. */
const HYSTERESIS = 1 / 24;

/** A smaller write set is not worth a measurement. */
const LARGE_WRITE_SET_BYTES = 4 * MIB;
/** The copies of a write set that the worker and the session's thread make to build its command. */
const WRITE_SET_COPIES = 6;

/**
 * Collects garbage if the process has too little room to build the command of a write set. Call it
 * in the worker, before the write set leaves it: the commit measures only once the command exists.
 */
export function makeRoomForCommand(writeSetBytes: number): void {
  if (writeSetBytes >= LARGE_WRITE_SET_BYTES) measureRoom(WRITE_SET_COPIES * writeSetBytes);
}

/**
 * Checks a worker's growth against the measured memory of the process. A busy worker does not return
 * to its event loop, so it misses the monitor's collections, and can outrun its reports.
 */
export class MeasuredRoom {
  readonly #workBytes: number;
  readonly #dueBytes: () => number;

  /** @param dueBytes - the growth that admitted work will still cause */
  constructor({ workBytes }: MemoryPlan, dueBytes: () => number) {
    this.#workBytes = workBytes;
    this.#dueBytes = dueBytes;
  }

  /** Measures in proportion to what statements reserve. */
  forStatements(budget: ByteBudget): ByteBudget {
    let unmeasuredBytes = 0;
    const reserve = (bytes: number): boolean => {
      unmeasuredBytes += bytes;
      if (unmeasuredBytes >= MEASURE_EVERY * this.#workBytes) {
        if (!this.#canGrow()) return false;
        unmeasuredBytes = 0;
      }
      return budget.reserve(bytes);
    };
    return { ...budget, reserve };
  }

  /** Measures first, because a large row that is refused has left its garbage too. */
  forResults(budget: ByteBudget): ByteBudget {
    const fits = (bytes: number): boolean => {
      const needed = bytes + this.#dueBytes();
      return hasMeasuredRoom(needed, needed + bytes);
    };
    return { ...budget, reserve: (bytes) => (bytes < MIB || fits(bytes)) && budget.reserve(bytes) };
  }

  #canGrow(): boolean {
    const bytes = this.#dueBytes() + STATEMENT_ROOM * this.#workBytes;
    return hasMeasuredRoom(bytes, bytes - HYSTERESIS * this.#workBytes);
  }
}
