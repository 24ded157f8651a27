/** Judges a release from the status of the member on which it is tried. */

import type { Json } from "../client.ts";
import { show } from "../response-fields.ts";

export const STABLE_MS = 10_000;
/** How long the members may still name the previous leader after a transfer. */
const ELECTION_MS = 10_000;

/** One response of `/cluster/status`, about one member. */
export interface View {
  readonly leader: unknown;
  /** The member needs no leadership to run the application. */
  readonly runsEverywhere: boolean;
  readonly isHealthy: boolean;
  /** The member's `application`. */
  readonly application: Json;
  readonly files: Json;
}

export interface TrialLimits {
  readonly timeout: number;
  readonly stable: number;
  /** Those that the member had before. */
  readonly failures: number;
}

/** `interrupted`: the leadership has moved, and nothing shows that the release is the cause. */
export type Verdict =
  | { readonly kind: "passed"; readonly cause?: undefined }
  | { readonly kind: "pending" | "failed" | "interrupted"; readonly cause: string };

export class Trial {
  readonly #id: string;
  readonly #limits: TrialLimits;
  readonly #startMs: number;
  #servingSinceMs: number | undefined;
  #downSinceMs: number | undefined;
  /** Why the instance was down, if it has not served since. */
  #outage: string | undefined;

  constructor(id: string, limits: TrialLimits, startMs: number) {
    this.#id = id;
    this.#limits = limits;
    this.#startMs = startMs;
  }

  /** @param view - undefined while no node responds */
  observe(view: View | undefined, nowMs: number): Verdict {
    const { timeout, stable, failures } = this.#limits;
    const { state, cause, problem, waiting, failures: count } = view?.application ?? {};
    const reason = show(cause ?? problem ?? "it has not started");
    const failed = (text: string): Verdict => ({ kind: "failed", cause: text });
    if (Number(count) > failures) return failed(reason);
    const isElsewhere =
      view?.leader !== undefined && view.leader !== this.#id && !view.runsEverywhere;
    if (isElsewhere && nowMs - this.#startMs > ELECTION_MS)
      return this.#outage === undefined
        ? { kind: "interrupted", cause: `the leadership has moved to ${show(view.leader)}` }
        : failed(this.#outage);
    this.#servingSinceMs = state === "serving" ? (this.#servingSinceMs ?? nowMs) : undefined;
    // An application may serve although it was refused a write.
    if (nowMs - (this.#servingSinceMs ?? Number.NaN) >= stable)
      return problem ? failed(reason) : { kind: "passed" };
    // Such an instance has ceased to serve, hangs, or does not use the replicated database.
    const isDown = (state === "not_serving" && !waiting) || state === "blocked";
    this.#downSinceMs = isDown ? (this.#downSinceMs ?? nowMs) : undefined;
    if (isDown || state === "serving") this.#outage = isDown ? reason : undefined;
    if (nowMs - (this.#downSinceMs ?? Number.NaN) >= STABLE_MS) return failed(reason);
    if (state === "serving") return { kind: "pending", cause: `watching ${this.#id}` };
    if (nowMs - this.#startMs >= timeout)
      return failed(`it did not serve within ${timeout / 1_000} s (${reason})`);
    return { kind: "pending", cause: `waiting for ${this.#id}: ${reason}` };
  }
}
