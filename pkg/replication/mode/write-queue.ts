import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Write } from "./tickets.ts";

/** Something that a leader waits for before it logs a write. */
export interface WriteCondition {
  /** An error refuses the writes. @param isHolding - writes already wait for this condition */
  check(isHolding: boolean): "pass" | "hold" | ReplicationError;
  /** What a write that times out has waited for, or its whole error. */
  reason(): string | ReplicationError;
  /** By default, internal entries bypass the condition. */
  appliesTo?(write: Write): boolean;
  /** The longest wait, if the write's deadline is later and this node would not retry it. */
  readonly holdMs?: number;
  /** Called when a write begins to wait, and not again before `end`, even if the write times out. */
  onHold?(end: (refusal?: ReplicationError) => void): void;
}

interface Held {
  readonly write: Write;
  readonly untilMs: number;
}

interface Stage {
  readonly condition: WriteCondition;
  held: Held[];
  isAwaited: boolean;
}

const isCommand = ({ kind }: Write): boolean => kind === undefined;
const isForwarded = (write: Write): boolean => isCommand(write) && write.call === undefined;
/** DR-40: this node would retry such a write until its deadline, and later ones could pass it. */
const isRetriedHere = ({ call, durability, routing }: Write): boolean =>
  call !== undefined &&
  durability === undefined &&
  routing?.ordering !== "write lock" &&
  !routing?.isDefaultTimeout;

/**
 * DR-51: the writes that a leader holds back. They pass the conditions one after another, in call
 * order. The node's limits of pending and of forwarded writes bound the queue.
 */
export class WriteQueue {
  /** The number of held writes. */
  size = 0;
  readonly #stages: readonly Stage[];
  readonly #clock: Clock;
  readonly #append: (writes: readonly Write[]) => void;
  /** No held write times out before this. */
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(
    conditions: readonly WriteCondition[],
    clock: Clock,
    append: (writes: readonly Write[]) => void,
  ) {
    this.#stages = conditions.map((condition) => ({ condition, held: [], isAwaited: false }));
    this.#clock = clock;
    this.#append = append;
  }

  /** @param from - the number of conditions that the writes bypass */
  admit(writes: readonly Write[], from = 0): void {
    const isDue = this.size > 0 && this.#clock.monotonicMs() >= this.#dueMs;
    const timeout = isDue ? this.expire() : undefined;
    let passing = writes;
    // DR-40: their message was accepted just before its predecessor was refused.
    if (timeout !== undefined && from === 0) {
      refuse(writes.filter(isForwarded), timeout);
      passing = writes.filter((write) => !isForwarded(write));
    }
    for (let at = from; at < this.#stages.length; at += 1) {
      const stage = this.#stages[at] as Stage;
      if (passing.length === 0 && stage.held.length === 0) continue;
      const verdict = stage.condition.check(stage.held.length > 0);
      if (verdict !== "pass") passing = this.#stop(stage, passing, verdict);
      else if (stage.held.length > 0) passing = this.#take(stage).concat(passing);
    }
    if (passing.length > 0) this.#append(passing);
    if (this.size > 0) for (const stage of this.#stages) this.#await(stage);
  }

  /** Checks the deadlines and the conditions again. Called after each step of the core. */
  advance(): void {
    if (this.size > 0) this.admit([]);
  }

  /**
   * Refuses the writes whose deadline has passed. DR-40: a follower may retry its write, which no
   * later one may then pass, so all forwarded writes are refused with it.
   * @param calls - those whose deadline has passed on the client's clock
   * @returns the error of the forwarded writes, if it has refused any
   */
  expire(calls?: ReadonlySet<number>): ReplicationError | undefined {
    const nowMs = this.#clock.monotonicMs();
    const all = this.#stages.flatMap(({ held }) => held);
    const isAnyForwarded = all.some((one) => one.untilMs <= nowMs && isForwarded(one.write));
    const isLate = ({ write, untilMs }: Held): boolean =>
      untilMs <= nowMs || (isForwarded(write) ? isAnyForwarded : !!calls?.has(write.call ?? 0));
    this.#dueMs = all.reduce((ms, one) => (isLate(one) ? ms : Math.min(ms, one.untilMs)), Infinity);
    let ofForwarded: ReplicationError | undefined;
    for (const stage of this.#stages) {
      const late = this.#take(stage, isLate);
      if (late.length === 0) continue;
      const error = timedOut(stage.condition.reason());
      if (late.some(isForwarded)) ofForwarded = error;
      refuse(late, error);
    }
    return ofForwarded;
  }

  /** Holds or refuses the writes to which the condition applies. @returns the others */
  #stop(stage: Stage, writes: readonly Write[], verdict: "hold" | ReplicationError): Write[] {
    const { appliesTo = isCommand, holdMs = Number.POSITIVE_INFINITY } = stage.condition;
    const limitMs = this.#clock.monotonicMs() + holdMs;
    const others: Write[] = [];
    for (const write of writes) {
      if (appliesTo(write)) {
        const { deadlineMs = limitMs } = write;
        const untilMs = isRetriedHere(write) ? deadlineMs : Math.min(limitMs, deadlineMs);
        stage.held.push({ write, untilMs });
        this.size += 1;
        this.#dueMs = Math.min(this.#dueMs, untilMs);
      } else others.push(write);
    }
    if (verdict !== "hold") refuse(this.#take(stage), verdict);
    return others;
  }

  #await(stage: Stage): void {
    if (stage.isAwaited || stage.held.length === 0) return;
    stage.isAwaited = true;
    stage.condition.onHold?.((refusal) => {
      stage.isAwaited = false;
      if (refusal === undefined) this.advance();
      else refuse(this.#take(stage), refusal);
    });
  }

  #take(stage: Stage, matches: (held: Held) => boolean = () => true): Write[] {
    const taken = stage.held.filter(matches);
    stage.held = stage.held.filter((held) => !matches(held));
    this.size -= taken.length;
    return taken.map(({ write }) => write);
  }
}

function refuse(writes: readonly Write[], refused: ReplicationError): void {
  for (const { onResult } of writes) onResult({ refused });
}

function timedOut(reason: string | ReplicationError): ReplicationError {
  if (reason instanceof ReplicationError) return reason;
  const message = `the write was not applied: it timed out while the leader waited for ${reason}`;
  const hint = "retry, or raise the timeout";
  return new ReplicationError("NO_LEADER", message, { retryAfterMs: 100, hint });
}
