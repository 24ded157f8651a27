import { processMs } from "../../runtime/node/time.ts";

const IS_FENCED = 0;
/** The start of the oldest barrier without a response; 0 if there is none. */
const WAITING_SINCE_MS = 1;
const CELLS = 2;

/** What the node's thread and the thread of the files share about the held output of one instance. */
export class OutputState {
  readonly memory: BigInt64Array;

  constructor(memory: BigInt64Array = new BigInt64Array(new SharedArrayBuffer(8 * CELLS))) {
    this.memory = memory;
  }

  get isFenced(): boolean {
    return Atomics.load(this.memory, IS_FENCED) !== 0n;
  }

  get waitedMs(): number {
    const sinceMs = Number(Atomics.load(this.memory, WAITING_SINCE_MS));
    return sinceMs === 0 ? 0 : processMs() - sinceMs;
  }

  fence(): void {
    Atomics.store(this.memory, IS_FENCED, 1n);
  }

  /** @param sinceMs - of `processMs` */
  publishWait(sinceMs = 0): void {
    Atomics.store(this.memory, WAITING_SINCE_MS, BigInt(Math.ceil(sinceMs)));
  }
}
