/**
 * SM-26: a member that cannot repeat the leader's outcome of a command is *overruled*. That outcome
 * stands, so no vote is needed: the member copies the leader's snapshot, and is not compared.
 *
 * SM-33: if the command keeps arriving, each copy is overruled in turn. The member then requests no
 * further one until its release or its leader changes, or the commands end.
 */
import type { Clock } from "../../runtime/index.ts";
import type { Timeline } from "../history/history.ts";
import type { Diagnosis } from "../problem.ts";
import { keyOf } from "./core.ts";

/** A copy has helped if it lasts this long. One is tried again after this long without a command. */
const COPY_USEFUL_MS = 10_000;

const REMEDY =
  "restart this node with the leader's release: continue the deployment here, or roll this node back if it already has the new release";

export interface OverrulingDeps {
  readonly clock: Clock;
  /** The identity of this process's code. */
  readonly codeId: string;
  /** The timeline at the end of the log, which is the leader's. */
  newestTimeline(): Timeline | undefined;
}

interface Overruled {
  readonly cause: string;
  readonly isBehind: boolean;
  /** Whether the state was copied less than `COPY_USEFUL_MS` before. */
  readonly isRepeated: boolean;
  readonly timeline: Timeline | undefined;
  lastCommandMs: number;
}

export class Overruling {
  readonly #deps: OverrulingDeps;
  #current: Overruled | undefined;
  #copiedMs: number = Number.NEGATIVE_INFINITY;

  constructor(deps: OverrulingDeps) {
    this.#deps = deps;
  }

  /** True until a snapshot has replaced the state. */
  get isActive(): boolean {
    return this.#current !== undefined;
  }

  /** Whether the state is an earlier one of the leader. Otherwise it holds an aborted command. */
  get isBehind(): boolean {
    return this.#current?.isBehind === true;
  }

  /** Whether a snapshot of the leader would only be overruled again. */
  get isCopyUseless(): boolean {
    const { clock, codeId, newestTimeline } = this.#deps;
    if (this.#current?.isRepeated !== true) return false;
    const { timeline, lastCommandMs } = this.#current;
    if (clock.monotonicMs() - lastCommandMs >= COPY_USEFUL_MS) return false;
    const newest = newestTimeline();
    if (newest === undefined) return false;
    // Different code can have the same identity, if that is unproven.
    const isSameLeader = timeline !== undefined && keyOf(timeline) === keyOf(newest);
    return isSameLeader || (newest.code !== undefined && newest.code.id !== codeId);
  }

  get diagnosis(): Diagnosis | undefined {
    if (this.#current === undefined) return undefined;
    const { cause } = this.#current;
    if (this.isCopyUseless)
      return { cause: `${cause}, and its last snapshot did not help`, remedy: { text: REMEDY } };
    const text = "if no member can send a snapshot, restart one with the release of that leader";
    return { cause, remedy: { text } };
  }

  begin(cause: string, { isBehind }: Pick<Overruled, "isBehind">): void {
    const { clock, newestTimeline } = this.#deps;
    const nowMs = clock.monotonicMs();
    this.#current ??= {
      cause,
      isBehind,
      isRepeated: nowMs - this.#copiedMs < COPY_USEFUL_MS,
      timeline: newestTimeline(),
      lastCommandMs: nowMs,
    };
  }

  /** Call when the node passes over a command instead of applying it. */
  onCommandSkipped(): void {
    if (this.#current !== undefined) this.#current.lastCommandMs = this.#deps.clock.monotonicMs();
  }

  onRestored(): void {
    if (this.#current !== undefined) this.#copiedMs = this.#deps.clock.monotonicMs();
    this.#current = undefined;
  }
}
