import { InvariantViolation, invariant, type Position } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import {
  type ApplyResult,
  type Entry,
  type HardState,
  LogError,
  type LogStore,
} from "../ports/index.js";
import type { Core, CoreView, Effect, Input } from "./effects.js";
import type { Answer } from "./tickets.js";
import { WalApplier, type WalApplierDeps } from "./wal-applier.js";

export type TicketAnswer = Answer & { readonly ticket: number };

/** Where the driver reports to; called between steps, never from inside one. */
export interface DriverListener {
  onAnswers(answers: readonly TicketAnswer[]): void;
  onNote(event: string, reason: string): void;
  /** The core's view may have changed. */
  onStep(): void;
  /** The log was synced, which took so long. */
  onSync(ms: number): void;
  /** The log or the state machine broke: nothing more is acknowledged, the node must end. */
  onFailure(error: Error): void;
}

export interface DriverParts<E> extends WalApplierDeps {
  readonly listener: DriverListener;
  /** The effects that only the mode knows; may call `input`, which waits for the step's end. */
  readonly carryOut: (effect: E) => void;
}

/** Inputs that must be handled before any other that waits. */
const AT_ONCE: ReadonlySet<string> = new Set(["persist_refused", "sent", "installed"]);

type EffectOf<Kind extends Effect["kind"]> = Extract<Effect, { kind: Kind }>;

/**
 * The effect loop that every mode shares. It owns the order of things: an effect is carried out
 * before the next one, one sync is under way at a time, and what gathers meanwhile shares the next
 * (group commit); committed entries go to the `WalApplier`. A failure of the log or of the state
 * machine ends it: from then on inputs are ignored and no answer is given.
 */
export class Driver<
  State,
  I extends { readonly kind: string },
  E extends { readonly kind: string },
> {
  readonly applier: WalApplier;
  readonly #core: Core<State, I, E>;
  readonly #parts: DriverParts<E>;
  #state: State;
  #viewed: { readonly state: State; readonly view: CoreView } | undefined;
  readonly #inputs: (Input | I)[] = [];
  #running = false;
  #paused = false;
  #syncing = false;
  /** `seq` of the newest `persist`. */
  #persistSeq = 0;
  #syncWanted = false;
  /** By ticket: applied, and not to be answered yet. */
  readonly #held = new Map<number, { readonly result: ApplyResult; readonly term: number }>();
  #answers: TicketAnswer[] = [];
  #failure: Error | undefined;
  #ended = false;

  constructor(core: Core<State, I, E>, parts: DriverParts<E>, applied: Position) {
    this.#core = core;
    this.#parts = parts;
    this.#state = core.initial;
    const host = {
      input: (input: Input) => this.input(input),
      hasFailed: () => this.#failure !== undefined,
      fail: (error: unknown) => this.fail(error),
    };
    this.applier = new WalApplier(parts, host, applied);
  }

  view(): CoreView {
    if (this.#viewed?.state !== this.#state) {
      this.#viewed = { state: this.#state, view: this.#core.view(this.#state) };
    }
    return this.#viewed.view;
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  /** True when no sync and no apply is under way. */
  get idle(): boolean {
    return !this.#syncing && !this.applier.isBusy;
  }

  get state(): State {
    return this.#state;
  }

  /** Steps the core; effects of this input are carried out before the call returns. */
  input(input: Input | I): void {
    if (this.#failure !== undefined || this.#ended) return;
    if (AT_ONCE.has(input.kind)) this.#inputs.unshift(input);
    else this.#inputs.push(input);
    if (!this.#running && !this.#paused) this.#run();
  }

  #run(): void {
    this.#running = true;
    try {
      for (let next = this.#inputs.shift(); next !== undefined; next = this.#inputs.shift()) {
        this.#step(next);
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#running = false;
    }
    this.#report();
  }

  /** Runs `body` between two steps: what happens meanwhile waits for its end. */
  async exclusively(body: () => Promise<void>): Promise<void> {
    invariant(!this.#paused, "one exclusive piece of work at a time");
    this.#paused = true;
    try {
      await body();
    } finally {
      this.#paused = false;
    }
    if (!this.#running && this.#inputs.length > 0) this.#run();
  }

  #step(input: Input | I): void {
    const step = this.#core.step(this.#state, input);
    this.#core.assertInvariants(step.state);
    this.#state = step.state;
    for (const effect of step.effects) this.#carryOut(effect);
    // Whoever waited for these results has been answered by now.
    if (input.kind === "applied") this.applier.clearResults();
  }

  #report(): void {
    if (this.#answers.length > 0 && this.#failure === undefined) {
      const answers = this.#answers;
      this.#answers = [];
      this.#parts.listener.onAnswers(answers);
    }
    this.#parts.listener.onStep();
  }

  #carryOut(effect: Effect | E): void {
    const shared = effect as Effect;
    switch (shared.kind) {
      case "persist":
        this.#persist(shared);
        return;
      case "apply":
        this.applier.apply(shared.upTo);
        return;
      case "answer":
        this.#answer(shared);
        return;
      case "hold":
        this.#held.set(shared.ticket, {
          result: this.applier.resultAt(shared.index),
          term: shared.term,
        });
        return;
      case "settle":
        this.#settle(shared);
        return;
      case "refuse":
        this.#refuse(shared);
        return;
      case "note":
        this.#parts.listener.onNote(shared.event, shared.reason);
        return;
      default:
        this.#parts.carryOut(effect as E);
    }
  }

  #persist(effect: EffectOf<"persist">): void {
    const { log } = this.#parts;
    const { seq, hard, entries, truncateFrom } = effect;
    const from = entries[0]?.index;
    if (truncateFrom !== undefined) log.truncateSuffix(truncateFrom);
    try {
      save(log, hard, entries);
    } catch (error) {
      if (from === undefined || !isRefusal(error, hard, log.hardState)) throw error;
      this.input({ kind: "persist_refused", seq, from });
    }
    this.#persistSeq = seq;
    this.#syncWanted = true;
    void this.#sync();
  }

  async #sync(): Promise<void> {
    if (this.#syncing) return;
    this.#syncing = true;
    const { log, clock, listener } = this.#parts;
    try {
      while (this.#syncWanted && this.#failure === undefined && !this.#ended) {
        this.#syncWanted = false;
        const seq = this.#persistSeq;
        const beganMs = clock.monotonicMs();
        const upTo = await log.sync();
        listener.onSync(clock.monotonicMs() - beganMs);
        this.input({ kind: "persisted", seq, upTo });
      }
    } catch (error) {
      this.#fail(error);
      this.#report();
    } finally {
      this.#syncing = false;
    }
  }

  #answer({ ticket, index, term, durability }: EffectOf<"answer">): void {
    this.#answers.push({ ticket, result: this.applier.resultAt(index), term, durability });
  }

  #settle({ ticket, durability }: EffectOf<"settle">): void {
    const held = this.#held.get(ticket);
    invariant(held !== undefined, "what is settled was held");
    this.#held.delete(ticket);
    this.#answers.push({ ticket, ...held, durability });
  }

  #refuse(effect: EffectOf<"refuse">): void {
    for (const ticket of effect.tickets) {
      this.#held.delete(ticket);
      const refused = new ReplicationError(effect.code, effect.reason, {
        retryAfterMs: effect.code === "OVERLOADED" ? this.#parts.limits.applyRetryMs : undefined,
        ...(effect.hint === undefined ? {} : { hint: effect.hint }),
      });
      this.#answers.push({ ticket, refused });
    }
  }

  /** Takes nothing in any more: from here on log and state machine may be closed. */
  end(): void {
    this.#ended = true;
    this.applier.dropGathered();
    this.#inputs.length = 0;
  }

  /** Ends everything: nothing more is applied or answered. */
  fail(error: unknown): void {
    this.#fail(error);
    this.#report();
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined || this.#ended) return;
    this.#failure = error instanceof Error ? error : new Error(String(error));
    this.#inputs.length = 0;
    this.#answers = [];
    this.applier.dropGathered();
    this.#parts.listener.onFailure(this.#failure);
    if (error instanceof InvariantViolation) throw error;
  }
}

function save(log: LogStore, hard: HardState | undefined, entries: readonly Entry[]): void {
  if (hard !== undefined && entries.length > 0 && log.extend !== undefined) {
    log.extend(hard, entries);
    return;
  }
  if (hard !== undefined) log.saveHardState(hard);
  if (entries.length > 0) log.append(entries);
}

/**
 * True when a full log could not take entries, and no promise is among what it lacks: what is
 * committed may be told later, a term or vote that has no room ends the node.
 */
function isRefusal(error: unknown, wanted: HardState | undefined, kept: HardState): boolean {
  if (!(error instanceof LogError && error.code === "LOG_FULL")) return false;
  if (wanted === undefined) return true;
  const { term, votedFor, epoch } = wanted;
  return term === kept.term && votedFor === kept.votedFor && epoch === kept.epoch;
}
