import { ReplicationError } from "../../replication/errors.ts";
import type { Clock, Logger } from "../../runtime/index.ts";

const LIMITS = {
  /** Distinct wrong secrets allowed per client address before it is rate limited. */
  failuresMax: 10,
  /** Interval at which the failure count drops by one. */
  decayIntervalMs: 6000,
  /** Maximum client addresses tracked. The oldest is evicted first. */
  sourcesMax: 10_000,
} as const;

interface Failures {
  /**
   * Digests of the wrong secrets. Repeating one indicates a stale credential, not a guess, so it
   * counts once.
   */
  readonly secrets: Set<string>;
  count: number;
  sinceMs: number;
}

/** Rate limits failed authentication attempts per client address. */
export class SignInThrottle {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #failures = new Map<string, Failures>();
  /** The last attempt of each address that has one in flight. */
  readonly #inFlight = new Map<string, Promise<unknown>>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** @throws ReplicationError `OVERLOADED` after too many failures from `source` */
  check(source: string): void {
    if (this.#failuresOf(source) < LIMITS.failuresMax) return;
    const retryAfterMs = LIMITS.decayIntervalMs;
    const message = `too many failed authentication attempts: try again in ${retryAfterMs / 1_000} s`;
    throw new ReplicationError("OVERLOADED", message, { retryAfterMs });
  }

  isBusy(source: string): boolean {
    return this.#inFlight.has(source);
  }

  /** Runs an address's attempts one at a time, so that concurrent guesses cannot pass the limit. */
  async serialize<T>(source: string, attempt: () => Promise<T>): Promise<T> {
    const result = this.#inFlight.get(source)?.then(attempt, attempt) ?? attempt();
    this.#inFlight.set(source, result);
    try {
      return await result;
    } finally {
      if (this.#inFlight.get(source) === result) this.#inFlight.delete(source);
    }
  }

  /**
   * Counts a failed attempt.
   * @returns the error for the client, which is the same for an unknown user and a wrong password
   */
  fail(source: string, fingerprint: string): ReplicationError {
    this.#count(source, fingerprint);
    return new ReplicationError("UNAUTHENTICATED", "wrong user, password or token");
  }

  #failuresOf(source: string): number {
    const failures = this.#failures.get(source);
    if (!failures) return 0;
    const decayed = Math.floor(
      (this.#clock.monotonicMs() - failures.sinceMs) / LIMITS.decayIntervalMs,
    );
    if (decayed >= failures.count) {
      this.#failures.delete(source);
      return 0;
    }
    if (decayed > 0) failures.secrets.clear();
    failures.count -= decayed;
    failures.sinceMs += decayed * LIMITS.decayIntervalMs;
    return failures.count;
  }

  #count(source: string, fingerprint: string): void {
    const failures = this.#failures.get(source);
    if (failures === undefined) {
      if (this.#failures.size >= LIMITS.sourcesMax) {
        const oldest = this.#failures.keys().next();
        if (!oldest.done) this.#failures.delete(oldest.value);
      }
      const sinceMs = this.#clock.monotonicMs();
      this.#failures.set(source, { secrets: new Set([fingerprint]), count: 1, sinceMs });
      return;
    }
    if (failures.secrets.has(fingerprint)) return;
    failures.secrets.add(fingerprint);
    failures.count += 1;
    if (failures.count < LIMITS.failuresMax) return;
    const message = "Too many failed authentication attempts from one address; rate limiting it";
    this.#logger.log("warn", "sign_in_refused", message, { source });
  }
}
