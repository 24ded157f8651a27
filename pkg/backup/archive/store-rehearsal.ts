import type { Clock } from "../../runtime/index.ts";
import { describeFailure } from "../errors.ts";
import type { ObjectStore } from "../object-store.ts";

/** The interval at which the credential files are compared, and a first failure is retried. */
const CHECK_MS = 3_000;
/** A leader's uploads already test everything but a new connection and login. */
const INTERVAL_MS = { failing: 15_000, follower: 60_000, leader: 600_000 } as const;

/** BK-30: tests periodically, and after a change of the credentials, that the store accepts writes. */
export class StoreRehearsal {
  /** The cause, once two consecutive rehearsals have failed. */
  warning: string | undefined;
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  #credentials: string | undefined;
  #failures = 0;
  #checkAtMs: number;
  #rehearsedMs: number;

  constructor(store: ObjectStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    this.#credentials = store.credentialsDigest?.();
    this.#checkAtMs = clock.monotonicMs() + CHECK_MS;
    // A follower rehearses at its first check.
    this.#rehearsedMs = clock.monotonicMs() - INTERVAL_MS.follower;
  }

  /** Never rejects. */
  async tick(role: "follower" | "leader"): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#checkAtMs) return;
    this.#checkAtMs = Number.POSITIVE_INFINITY;
    const credentials = this.#store.credentialsDigest?.();
    const isDue = nowMs - this.#rehearsedMs >= INTERVAL_MS[this.#failures > 0 ? "failing" : role];
    if (isDue || this.#failures === 1 || credentials !== this.#credentials) {
      this.#credentials = credentials;
      this.#rehearsedMs = nowMs;
      await this.#rehearse();
    }
    this.#checkAtMs = this.#clock.monotonicMs() + CHECK_MS;
  }

  async #rehearse(): Promise<void> {
    try {
      await this.#store.rehearse?.();
      this.#failures = 0;
      this.warning = undefined;
    } catch (error) {
      this.#failures += 1;
      if (this.#failures > 1)
        this.warning = `this node could not write it after a restart or failover: ${describeFailure(error)}`;
    }
  }
}
