import type { Clock } from "../../../runtime/index.js";
import { ReplicationError } from "../../errors.js";
import type { Write } from "../../mode/tickets.js";
import { REGION_STREAM_LIMITS } from "../limits.js";
import { REGION_HISTORY_RULES as RULES } from "./rules.js";

export interface WriteAdmissionDeps {
  readonly clock: Clock;
  /** Whether no other node has led since this process started, so that its data may be old. */
  readonly isFirstLeader: boolean;
  hasTimelines(): boolean;
  hasHeardAll(): boolean;
  refusal(): ReplicationError | undefined;
  /** Appends the entry that begins a timeline. */
  begin(failed: () => void): void;
  append(writes: readonly Write[]): void;
}

/**
 * Admits client writes during one leadership. After a start they wait briefly for the reports of
 * the other regions, because one write turns a region that is merely behind into a forked one.
 */
export class WriteAdmission {
  readonly #deps: WriteAdmissionDeps;
  readonly #held: Write[] = [];
  #holdUntilMs: number | undefined;
  #hasBegun = false;

  constructor(deps: WriteAdmissionDeps) {
    this.#deps = deps;
    if (deps.isFirstLeader)
      this.#holdUntilMs = deps.clock.monotonicMs() + REGION_STREAM_LIMITS.firstContactMs;
  }

  get isHolding(): boolean {
    return this.#holdUntilMs !== undefined;
  }

  pass(writes: readonly Write[]): void {
    const { refusal, append } = this.#deps;
    this.beginTimeline();
    const refused = refusal();
    if (refused === undefined && !this.isHolding) {
      append(writes);
      return;
    }
    for (const write of writes) {
      if (write.kind !== undefined) append([write]);
      else if (refused === undefined) this.#held.push(write);
      else write.onResult({ refused });
    }
  }

  /** MR-60. Writes need not wait for the entry's commit, because they follow it in the log. */
  beginTimeline(): void {
    if (!RULES.needsTimeline(this.#hasBegun) || !this.#deps.hasTimelines()) return;
    this.#hasBegun = true;
    this.#deps.begin(() => {
      this.#hasBegun = false;
    });
  }

  advance(): void {
    const { clock, hasHeardAll } = this.#deps;
    if (this.#holdUntilMs === undefined) return;
    if (clock.monotonicMs() < this.#holdUntilMs && !hasHeardAll()) return;
    this.#holdUntilMs = undefined;
    if (this.#held.length > 0) this.pass(this.#held.splice(0));
  }

  /** Refuses the held writes, so that they are retried on the next leader. */
  end(): void {
    const refused = new ReplicationError("NO_LEADER", "the region's leader changed");
    for (const { onResult } of this.#held.splice(0)) onResult({ refused });
  }
}
