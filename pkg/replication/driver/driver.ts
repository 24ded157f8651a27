import { isError } from "../../base/built-ins.ts";
import { InvariantViolation, invariant, type Position } from "../../base/index.ts";
import type { Core, CoreView, Effect, Input } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { WriteResult } from "../mode/tickets.ts";
import {
  type ApplyResult,
  type Entry,
  type HardState,
  LogError,
  type LogStore,
} from "../ports/index.ts";
import { WalApplier, type WalApplierDeps } from "./wal-applier.ts";

export type TicketResult = WriteResult & { readonly ticket: number };

/**
 * The callbacks of the driver, which runs the core. Each step of the core handles one input and
 * returns effects: I/O actions that the driver executes. `onNote` reports a protocol event
 * immediately; `onResults` delivers write results after the step has ended.
 */
export interface DriverListener {
  onResults(results: readonly TicketResult[]): void;
  onNote(event: string, reason: string): void;
  /** Called after each step of the core, before its effects are executed. */
  beforeEffects?(): void;
  /** Called after the core has handled input, so its status (`CoreView`) may have changed. */
  onStep(): void;
  /** Called before the first entry of a term is appended, on the leader and on its followers. */
  onNewTerm?(first: Entry): void;
  onAppend?(entries: readonly Entry[]): void;
  /** A log sync completed in `ms` milliseconds. */
  onSync(ms: number): void;
  /** The log or the state machine failed. Nothing more is acknowledged, and the node must exit. */
  onFailure(error: Error): void;
}

export interface DriverDeps<E> extends WalApplierDeps {
  readonly listener: DriverListener;
  /** Synced with the log, so that no entry counts as durable before its timeline is. */
  readonly history?: { sync(): Promise<void> | undefined } | undefined;
  /**
   * Executes an effect specific to one replication mode. Any input that it passes to the driver is
   * queued until the current step ends.
   */
  readonly execute: (effect: E) => void;
}

/** Input kinds that the core must handle before any input that is already queued. */
const PRIORITY_INPUTS: ReadonlySet<string> = new Set(["persist_refused", "sent", "installed"]);

type EffectOf<Kind extends Effect["kind"]> = Extract<Effect, { kind: Kind }>;

/**
 * The effect loop shared by all modes. It executes effects in order and keeps one sync in flight;
 * entries appended meanwhile share the next sync (group commit). Committed entries go to the
 * `WalApplier`. A log or state machine failure is fatal: later inputs are ignored and no further
 * response is sent.
 */
export class Driver<
  State,
  I extends { readonly kind: string },
  E extends { readonly kind: string },
> {
  readonly applier: WalApplier;
  readonly #core: Core<State, I, E>;
  readonly #deps: DriverDeps<E>;
  #state: State;
  #viewed: { readonly state: State; readonly view: CoreView } | undefined;
  readonly #inputs: (Input | I)[] = [];
  #running = false;
  #paused = false;
  #syncBeganMs: number | undefined;
  /** Sequence number of the newest `persist` effect (a request to write to the log). */
  #persistSeq = 0;
  #syncWanted = false;
  /** Results of applied writes that are not acknowledged yet, by ticket. */
  readonly #held = new Map<number, { readonly result: ApplyResult; readonly term: number }>();
  #results: TicketResult[] = [];
  #failure: Error | undefined;
  #ended = false;

  constructor(core: Core<State, I, E>, deps: DriverDeps<E>, applied: Position) {
    this.#core = core;
    this.#deps = deps;
    this.#state = core.initial;
    const host = {
      input: (input: Input) => this.input(input),
      hasFailed: () => this.#failure !== undefined,
      fail: (error: unknown) => this.fail(error),
    };
    this.applier = new WalApplier(deps, host, applied);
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

  /** True when no sync or apply is in flight. */
  get idle(): boolean {
    return this.#syncBeganMs === undefined && !this.applier.isBusy;
  }

  /** When the sync in flight began; undefined if there is none. */
  get syncBeganMs(): number | undefined {
    return this.#syncBeganMs;
  }

  get state(): State {
    return this.#state;
  }

  /**
   * Passes one input to the core and executes the resulting effects. The input is queued if another
   * step or an `exclusively` callback is running.
   */
  input(input: Input | I): void {
    if (this.#failure !== undefined || this.#ended) return;
    if (PRIORITY_INPUTS.has(input.kind)) this.#inputs.unshift(input);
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

  /** Runs `body` between two steps of the core. Inputs are queued until `body` ends. */
  async exclusively(body: () => Promise<void>): Promise<void> {
    invariant(!this.#paused, "exclusive sections must not overlap");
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
    this.#deps.listener.beforeEffects?.();
    for (const effect of step.effects) this.#execute(effect);
    // The results of the applied batch have now been passed to the waiting writes, so free them.
    if (input.kind === "applied") this.applier.clearResults();
  }

  #report(): void {
    if (this.#results.length > 0 && this.#failure === undefined) {
      const results = this.#results;
      this.#results = [];
      this.#deps.listener.onResults(results);
    }
    this.#deps.listener.onStep();
  }

  #execute(effect: Effect | E): void {
    const shared = effect as Effect;
    switch (shared.kind) {
      case "persist":
        this.#persist(shared);
        return;
      case "apply":
        this.applier.apply(shared.upTo);
        return;
      case "answer":
        this.#acknowledge(shared);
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
        this.#deps.listener.onNote(shared.event, shared.reason);
        return;
      default:
        this.#deps.execute(effect as E);
    }
  }

  #persist(effect: EffectOf<"persist">): void {
    const { log } = this.#deps;
    const { seq, hard, entries, truncateFrom } = effect;
    const first = entries[0];
    const from = first?.index;
    if (truncateFrom !== undefined) log.truncateSuffix(truncateFrom);
    if (first !== undefined && first.term !== log.last.term) this.#deps.listener.onNewTerm?.(first);
    try {
      save(log, hard, entries);
      this.#deps.listener.onAppend?.(entries);
    } catch (error) {
      if (from === undefined || !isRecoverableLogFull(error, hard, log.hardState)) throw error;
      this.input({ kind: "persist_refused", seq, from });
    }
    this.#persistSeq = seq;
    this.#syncWanted = true;
    void this.#sync();
  }

  async #sync(): Promise<void> {
    if (this.#syncBeganMs !== undefined) return;
    const { log, history, clock, listener } = this.#deps;
    try {
      while (this.#syncWanted && this.#failure === undefined && !this.#ended) {
        this.#syncWanted = false;
        const seq = this.#persistSeq;
        this.#syncBeganMs = clock.monotonicMs();
        const saving = history?.sync();
        const upTo = saving ? (await Promise.all([log.sync(), saving]))[0] : await log.sync();
        listener.onSync(clock.monotonicMs() - this.#syncBeganMs);
        this.input({ kind: "persisted", seq, upTo });
      }
    } catch (error) {
      this.#fail(error);
      this.#report();
    } finally {
      this.#syncBeganMs = undefined;
    }
  }

  #acknowledge({ ticket, index, term, durability }: EffectOf<"answer">): void {
    this.#results.push({ ticket, result: this.applier.resultAt(index), term, durability });
  }

  #settle({ ticket, durability }: EffectOf<"settle">): void {
    const held = this.#held.get(ticket);
    invariant(held !== undefined, "only a held write can be settled");
    this.#held.delete(ticket);
    this.#results.push({ ticket, ...held, durability });
  }

  #refuse(effect: EffectOf<"refuse">): void {
    for (const ticket of effect.tickets) {
      this.#held.delete(ticket);
      const refused = new ReplicationError(effect.code, effect.reason, {
        retryAfterMs: effect.code === "OVERLOADED" ? this.#deps.limits.applyRetryMs : undefined,
        ...(effect.hint === undefined ? {} : { hint: effect.hint }),
      });
      this.#results.push({ ticket, refused });
    }
  }

  /** Ignores all further inputs, so that the log and the state machine can be closed. */
  end(): void {
    this.#ended = true;
    this.applier.cancelDelayedBatch();
    this.#inputs.length = 0;
  }

  /** Fails the node: nothing more is applied or acknowledged. */
  fail(error: unknown): void {
    this.#fail(error);
    this.#report();
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined || this.#ended) return;
    this.#failure = isError(error) ? error : new Error(String(error));
    this.#inputs.length = 0;
    this.#results = [];
    this.applier.cancelDelayedBatch();
    this.#deps.listener.onFailure(this.#failure);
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
 * Returns true if the error is `LOG_FULL` and no change of term, vote or epoch was left unsaved.
 * Entries can be refused and the commit index can be saved later, but failing to save a term, vote
 * or epoch is fatal.
 */
function isRecoverableLogFull(
  error: unknown,
  requested: HardState | undefined,
  saved: HardState,
): boolean {
  if (!(error instanceof LogError && error.code === "LOG_FULL")) return false;
  if (requested === undefined) return true;
  const { term, votedFor, epoch } = requested;
  return term === saved.term && votedFor === saved.votedFor && epoch === saved.epoch;
}
