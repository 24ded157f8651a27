import type { RegionId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { Proposed, RegionProposal } from "./core/index.ts";
import { REGION_STREAM_LIMITS as LIMITS } from "./limits.ts";
import type { RegionOperation } from "./operations.ts";

type Receive = Extract<RegionProposal, { readonly op: "receive" }>;
type Done = (outcome: Proposed) => void;

export interface ReceivePacerDeps {
  readonly clock: Clock;
  propose(operation: Receive, done: Done): void;
  /** Whether the state machine has committed entries left to apply. */
  isApplying(): boolean;
  /** The entries in the log that are not applied, whether committed or not. */
  unappliedEntries(): number;
  followerDelaysMs(): readonly number[];
}

/** A message from another region that awaits its response. */
interface Message {
  readonly operation: Receive;
  readonly done: Done;
  readonly arrivedMs: number;
  /** The number of its changes that were proposed. */
  proposed: number;
  isSettled: boolean;
  /** Its next batch, once that is measured. */
  next: Batch | undefined;
}

interface Batch {
  readonly count: number;
  readonly weight: number;
}

/** These operations cannot invalidate the checks that a queued message has passed. */
const ROUTINE: ReadonlySet<RegionOperation["op"]> = new Set([
  "receive",
  "begin",
  "forget",
  "trim",
  "promote",
  "publish_schema",
]);
/** The weight of a change that writes one small entity. */
const SMALL_WRITE_WEIGHT = 4;
/** Without local requests, the next batches commit while one is applied. */
const IDLE_BATCHES = 2;
const IDLE_BATCHES_MAX = 5;
/** One more batch is admitted whenever the state machine has waited this long for a commit. */
const COMMIT_WAIT_MS = 15;

/** A backlog pauses for a follower with such an apply delay. With a longer one, it may be blocked. */
const isFallingBehind = (delayMs: number): boolean => delayMs >= 500 && delayMs < 3_000;

/**
 * MR-75: proposes the changes of other regions in small batches. A local request waits for every
 * entry that precedes it in the log, so a backlog must wait outside the log.
 */
export class ReceivePacer {
  readonly #deps: ReceivePacerDeps;
  /** The messages with changes left to propose. The first region has the next turn. */
  readonly #queues = new Map<RegionId, Message[]>();
  #weightInFlight: number = 0;
  #batchesInFlight: number = 0;
  #localRequestMs: number = Number.NEGATIVE_INFINITY;
  /** The batches for which the latest local request may still be waiting. */
  #batchesAhead: number = 0;
  #applyingMs: number = 0;

  constructor(deps: ReceivePacerDeps) {
    this.#deps = deps;
  }

  /** Calls `done` when all changes are applied, or at the first that is not. */
  submit(operation: Receive, done: Done): void {
    const arrivedMs = this.#deps.clock.monotonicMs();
    const message = { operation, done, arrivedMs, proposed: 0, isSettled: false, next: undefined };
    this.#queues.set(operation.from, [...(this.#queues.get(operation.from) ?? []), message]);
    this.advance();
  }

  onLocalRequest(): void {
    this.#localRequestMs = this.#deps.clock.monotonicMs();
    this.#batchesAhead = this.#batchesInFlight;
  }

  /** Call before any region operation is proposed, because it overtakes the queued messages. */
  beforeOperation({ op }: RegionOperation): void {
    if (!ROUTINE.has(op)) this.cancel();
  }

  /** Fails the queued messages, which their senders then repeat. */
  cancel(): void {
    for (const region of [...this.#queues.keys()]) this.#endQueue(region, { ok: false });
  }

  /** Proposes the batches that fit. Call after every step and tick. */
  advance(): void {
    // A region that is inserted again is visited again, after the others.
    for (const [region, queue] of this.#queues) {
      const message = queue[0] as Message;
      const { texts } = message.operation;
      if (message.proposed > 0 && this.#deps.followerDelaysMs().some(isFallingBehind)) continue;
      message.next ??= batchAt(texts, message.proposed);
      const { count, weight } = message.next;
      const fits = this.#weightInFlight + weight <= this.#weightMax();
      if (!fits && this.#batchesInFlight > 0) return;
      const batch = texts.slice(message.proposed, message.proposed + count);
      message.next = undefined;
      message.proposed += count;
      if (message.proposed === texts.length) queue.shift();
      this.#queues.delete(region);
      if (queue.length > 0) this.#queues.set(region, queue);
      this.#propose(message, batch, weight);
    }
  }

  #weightMax(): number {
    const { clock, isApplying, unappliedEntries } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (this.#batchesInFlight === 0 || isApplying()) this.#applyingMs = nowMs;
    if (this.#batchesAhead > 0 || nowMs - this.#localRequestMs < LIMITS.localRequestMs) {
      // Thousands of concurrent local writes must not starve the other regions.
      const localWrites = unappliedEntries() - this.#batchesInFlight;
      return Math.max(LIMITS.batchWeight, localWrites * SMALL_WRITE_WEIGHT);
    }
    const batches = IDLE_BATCHES + (nowMs - this.#applyingMs) / COMMIT_WAIT_MS;
    return LIMITS.batchWeight * Math.min(batches, IDLE_BATCHES_MAX);
  }

  #propose(message: Message, texts: readonly string[], weight: number): void {
    const isLast = message.proposed === message.operation.texts.length;
    this.#weightInFlight += weight;
    this.#batchesInFlight += 1;
    this.#deps.propose({ ...message.operation, texts }, (outcome) => {
      this.#weightInFlight -= weight;
      this.#batchesInFlight -= 1;
      this.#applyingMs = this.#deps.clock.monotonicMs();
      if (this.#batchesAhead > 0) {
        this.#batchesAhead -= 1;
        this.#localRequestMs = this.#applyingMs;
      }
      if (!message.isSettled) this.#onOutcome(message, isLast, outcome);
      this.advance();
    });
  }

  #onOutcome(message: Message, isLast: boolean, outcome: Proposed): void {
    const { from } = message.operation;
    if (!outcome.ok || outcome.stopped !== null) {
      settle(message, outcome);
      this.#endQueue(from, outcome);
      return;
    }
    if (isLast) settle(message, outcome);
    const arrivedMs = this.#queues.get(from)?.[0]?.arrivedMs ?? Number.POSITIVE_INFINITY;
    // After a gap the sender resumes at once. After a timeout it would report an outage.
    if (this.#deps.clock.monotonicMs() - arrivedMs >= LIMITS.queuedMsMax)
      this.#endQueue(from, { ...outcome, stopped: { outcome: "gap", missing: new Map() } });
  }

  #endQueue(region: RegionId, outcome: Proposed): void {
    const queue = this.#queues.get(region) ?? [];
    this.#queues.delete(region);
    for (const message of queue) settle(message, outcome);
  }
}

function settle(message: Message, outcome: Proposed): void {
  if (message.isSettled) return;
  message.isSettled = true;
  message.done(outcome);
}

/** A change is atomic, so one that exceeds the weight of a batch is a batch of its own. */
function batchAt(texts: readonly string[], first: number): Batch {
  let weight = 0;
  let count = 0;
  for (; first + count < texts.length; count += 1) {
    const total = weight + weightOf(texts[first + count] as string);
    if (count > 0 && total > LIMITS.batchWeight) break;
    weight = total;
  }
  return { count, weight };
}

/**
 * Estimates the work of applying a change, in entities, without parsing its JSON: an entity is an
 * object, and a property is an array. Long values cost far less than their length suggests.
 */
function weightOf(text: string): number {
  return Math.ceil(occurrences(text, "{") + occurrences(text, "[") / 16 + text.length / 2_048);
}

function occurrences(text: string, character: string): number {
  let count = 0;
  for (let at = text.indexOf(character); at >= 0; at = text.indexOf(character, at + 1)) count += 1;
  return count;
}
