import { type Deferred, deferred } from "../../base/index.js";

/** A commit waits for the urgent paths that were known when it passed the barrier. */
export interface Urgent {
  readonly key: string;
  readonly sequence: number;
  readonly sinceMs: number;
  readonly attempts: number;
  /** Everything below it must be compared too. */
  readonly isDeep: boolean;
}

/** `recheck` is not a change. `open` becomes urgent when the file is closed. */
export interface Postponed {
  readonly reason: "open" | "change" | "recheck";
  readonly sinceMs: number;
  readonly dueMs: number;
}

/** The paths that may differ from the log, and the commits that wait for them. */
export class WorkQueue {
  readonly postponed = new Map<string, Postponed>();
  readonly #urgent = new Map<string, Urgent>();
  #running: readonly Urgent[] = [];
  #waiters: { readonly sequence: number; readonly done: Deferred<void> }[] = [];
  #sequence = 0;

  get hasUrgent(): boolean {
    return this.#urgent.size > 0;
  }

  get isAwaited(): boolean {
    return this.#waiters.length > 0;
  }

  /** @param cause - the work from which this follows, whose waiters also wait for this */
  addUrgent(key: string, isDeep: boolean, nowMs: number, cause?: Urgent): void {
    const known = this.#urgent.get(key);
    const sequence = Math.min(known?.sequence ?? Infinity, cause?.sequence ?? this.#sequence);
    const sinceMs = Math.min(known?.sinceMs ?? nowMs, cause?.sinceMs ?? nowMs);
    const attempts = cause?.key === key ? cause.attempts + 1 : 0;
    this.postponed.delete(key);
    this.#urgent.set(key, { key, sequence, sinceMs, attempts, isDeep: isDeep || !!known?.isDeep });
  }

  /** A path that keeps changing keeps its first deadline. */
  postpone(key: string, reason: Postponed["reason"], nowMs: number, delayMs: number): void {
    const known = this.postponed.get(key);
    if (known === undefined || known.reason === "recheck")
      this.postponed.set(key, { reason, sinceMs: nowMs, dueMs: nowMs + delayMs });
    else if (reason !== "recheck") this.postponed.set(key, { ...known, reason });
  }

  /** Takes what the first waiter needs, or everything. Call `finish` afterwards. */
  take(isDeep = false): readonly Urgent[] {
    const last = this.#waiters[0]?.sequence ?? Infinity;
    const taken = [...this.#urgent.values()].filter(
      (one) => one.sequence <= last && one.isDeep === isDeep,
    );
    for (const { key } of taken) this.#urgent.delete(key);
    this.#running = taken;
    return taken;
  }

  takeScans(): readonly Urgent[] {
    return this.take(true);
  }

  finish(): void {
    this.#running = [];
    if (!this.isAwaited) return;
    let first = Infinity;
    for (const { sequence } of this.#urgent.values()) first = Math.min(first, sequence);
    for (const { sequence, done } of this.#waiters) if (sequence < first) done.resolve();
    this.#waiters = this.#waiters.filter(({ sequence }) => sequence >= first);
  }

  /** @returns undefined if nothing is urgent */
  awaitUrgent(): Promise<void> | undefined {
    if (this.#urgent.size + this.#running.length === 0) return undefined;
    const done = deferred();
    this.#waiters.push({ sequence: this.#sequence, done });
    this.#sequence += 1;
    return done.promise;
  }

  failWaiters(error: Error): void {
    for (const { done } of this.#waiters.splice(0)) done.reject(error);
  }

  clear(): void {
    this.#urgent.clear();
    this.postponed.clear();
    this.#running = [];
  }

  /** The changes that wait, with the time since which they do. */
  *pending(): Iterable<Pick<Urgent, "key" | "sinceMs">> {
    yield* this.#running;
    yield* this.#urgent.values();
    for (const [key, { reason, sinceMs }] of this.postponed)
      if (reason !== "recheck") yield { key, sinceMs };
  }
}
