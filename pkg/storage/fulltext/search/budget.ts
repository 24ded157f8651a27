/** A computation that yields null wherever its caller may pause or abandon it. */
export type Pausable<T = void> = Generator<null, T, void>;

/** The resources of the statement that searches. Each method may throw to end the search. */
export interface SearchHost {
  grow(bytes: number): void;
  shrink(bytes: number): void;
  checkCancelled(): void;
}

const STEPS_PER_CHECK = 20_000;

/** Accounts for the memory and the work of one search. */
export class Budget {
  readonly #host: SearchHost;
  #bytes = 0;
  #steps = 0;

  constructor(host: SearchHost) {
    this.#host = host;
  }

  get bytes(): number {
    return this.#bytes;
  }

  grow(bytes: number): void {
    this.#host.grow(bytes);
    this.#bytes += bytes;
  }

  /** Releases everything but `bytes`. */
  shrinkTo(bytes: number): void {
    this.#host.shrink(this.#bytes - bytes);
    this.#bytes = bytes;
  }

  /** Counts work. True once in a while, when the search should pause. */
  isDue(steps: number): boolean {
    this.#steps += steps;
    if (this.#steps < STEPS_PER_CHECK) return false;
    this.#steps = 0;
    return true;
  }

  /** Counts work where the search cannot pause. */
  step(steps: number): void {
    if (this.isDue(steps)) this.#host.checkCancelled();
  }
}
