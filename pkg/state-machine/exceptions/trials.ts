import { isPromiseLike } from "../../base/index.ts";
import type { Entry } from "../../replication/ports/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { AnyDefinition } from "../application-state.ts";
import { rejectionOf } from "../definition.ts";
import type { MachineState } from "../machine-state.ts";
import { CommandException, causesOf, refusePromise } from "../user-error.ts";
import { Draft } from "./draft.ts";

/** The unit of cost is one value that a draft copies. */
const TRIAL_COST = 20;
const REBUILD_COST_MIN = 20_000;
const REBUILT_BYTES_PER_COST = 20;
const SITES_MAX = 1_000;
/** The real state confirms the 4th refusal, then every 16th, 64th and 256th, and one a minute. */
const CONFIRMATION = { factor: 4, intervalMax: 256, intervalMs: 60_000 } as const;

/**
 * SM-27: after an exception, commands are first tried on a draft of the state. One that throws at
 * the same place has then changed nothing, and needs no rebuild. Trials end once they have cost
 * about as much as a rebuild without preventing one, and for good once the real state contradicts one.
 */
export class Trials<State extends object> {
  /** What trials may still cost. There are none unless it is positive. */
  budget = 0;
  readonly #definition: AnyDefinition<State>;
  /** Where commands threw on the real state. Another exception may be an artefact of the draft. */
  readonly #sites = new Set<string>();
  #rebuildCost = 0;
  readonly #clock: Clock;
  /** The last entry that a trial refused. If it is submitted again, the real state decides. */
  #refused: number | undefined;
  #unconfirmed = { count: 0, countMax: CONFIRMATION.factor as number, sinceMs: 0 };
  #isContradicted = false;

  constructor(definition: AnyDefinition<State>, clock: Clock) {
    this.#definition = definition;
    this.#clock = clock;
  }

  /**
   * @param bytes - the size of the snapshot and the entries from which the state was rebuilt
   * @returns whether a trial now shows the entry's exception
   */
  onRebuilt(state: MachineState<State>, entry: Entry, thrown: unknown, bytes: number): boolean {
    if (this.#isContradicted) return false;
    if (this.#sites.size === SITES_MAX) this.#sites.clear();
    if (this.#sites.size === 0 || this.isConfirming(entry))
      this.#unconfirmed.sinceMs = this.#clock.monotonicMs();
    if (siteOf(thrown) !== "") this.#sites.add(sitesOf(thrown));
    this.#rebuildCost = REBUILD_COST_MIN + bytes / REBUILT_BYTES_PER_COST;
    this.budget = this.#rebuildCost;
    return this.#try(state, entry) !== undefined;
  }

  /** @returns the entry's exception; undefined if the entry must run on the real state */
  run(state: MachineState<State>, entry: Entry): CommandException | undefined {
    if (this.isConfirming(entry)) return undefined;
    const exception = this.#try(state, entry);
    if (exception === undefined) return undefined;
    this.#refused = entry.index;
    const { factor, intervalMax, intervalMs } = CONFIRMATION;
    const { countMax, sinceMs } = this.#unconfirmed;
    const isRecent = this.#clock.monotonicMs() - sinceMs < intervalMs;
    if (++this.#unconfirmed.count < countMax && isRecent) return exception;
    this.#unconfirmed = { count: 0, countMax: Math.min(intervalMax, factor * countMax), sinceMs };
    return undefined;
  }

  isConfirming({ index }: Entry): boolean {
    return index === this.#refused;
  }

  /** Call when the state is replaced, so that the last refusal no longer applies. */
  onReplaced(): void {
    this.#refused = undefined;
  }

  /** Call when an entry that was being confirmed has not thrown. */
  onContradicted(): void {
    this.#isContradicted = true;
    this.budget = 0;
  }

  #try(state: MachineState<State>, entry: Entry): CommandException | undefined {
    const call = state.callOf(entry);
    if (call === undefined) return undefined;
    const draft = new Draft(this.budget - TRIAL_COST);
    try {
      const result = this.#definition.apply(draft.of(state.application.value), ...call);
      if (isPromiseLike(result)) refusePromise(result);
    } catch (thrown) {
      const isException = draft.budget >= 0 && !rejectionOf(thrown, this.#definition.errors);
      if (isException && this.#sites.has(sitesOf(thrown))) {
        this.budget = this.#rebuildCost;
        return new CommandException(thrown, entry.index);
      }
    }
    this.budget = draft.budget;
    return undefined;
  }
}

/** Includes the causes, because the application may wrap an error that only the draft causes. */
const sitesOf = (thrown: unknown): string => causesOf(thrown).map(siteOf).join();

/** The class and source position of an error; empty if it has none. */
function siteOf(thrown: unknown): string {
  if (typeof thrown === "string") return thrown;
  const { name, stack } = Object(thrown);
  const position = /^\s+at .*?([^\s(]+:\d+:\d+)\)?$/m.exec(String(stack))?.[1];
  return position === undefined ? "" : `${name} ${position}`;
}
