import { types } from "node:util";
import { classOf, isObject, reachableFrom } from "./capture/containers.ts";
import { inspect } from "./capture/inspect.ts";
import { copyAsDecoded } from "./capture/state-codec.ts";
import { runAtOnce } from "./capture/steps.ts";
import type { Rejection } from "./definition.ts";
import { hashState } from "./state-hash.ts";
import { contractError } from "./user-error.ts";

const DATE_SETTERS = Object.getOwnPropertyNames(Date.prototype).filter((name) =>
  name.startsWith("set"),
);

/** SM-17: the checking mode of one state. Every check takes time proportional to the state's size. */
export class StateChecks<State extends object> {
  /** Describes the first command that looked like a reducer. A query can look the same. */
  returnedState: string | undefined;
  /** Whether any command has changed the state. */
  hasChanged = false;
  readonly #state: State;
  readonly #hash: (state: State) => number;
  readonly #mayHaveCaches: boolean;
  /** The hash after the last command. */
  #expected: number;
  /** What reads have received since then. */
  #view: State | undefined;

  /** @param mayHaveCaches - whether `hash` omits parts of the state, which a read may then change */
  constructor(state: State, hash: (state: State) => number, mayHaveCaches: boolean) {
    this.#state = state;
    this.#hash = hash;
    this.#mayHaveCaches = mayHaveCaches;
    this.#expected = hash(state);
  }

  /**
   * Returns a frozen copy if the state is plain data, so that a change throws in the faulty line.
   * A proxy would be cheaper, but `structuredClone` rejects it.
   */
  view(): State {
    if (this.#view === undefined) {
      const canFreeze = !this.#mayHaveCaches && runAtOnce(inspect(this.#state)).isData;
      this.#view = canFreeze ? frozenCopy(this.#state) : this.#state;
    }
    return this.#view;
  }

  /** @throws ReplicationError `STORAGE_FAILED` if anything but a command has changed the state */
  checkUnchanged(): void {
    // The bytes of a typed array can change even in the frozen copy.
    for (const state of new Set([this.#state, this.#view ?? this.#state])) {
      if (this.#hash(state) === this.#expected) continue;
      throw contractError(
        "state was changed outside apply(); a read must copy what it sorts or changes",
      );
    }
  }

  onApplied(result: unknown, index: number): void {
    const before = this.#expected;
    this.#expected = this.#hash(this.#state);
    this.#view = undefined;
    if (this.#expected !== before) this.hasChanged = true;
    else if (isNextState(result, this.#state))
      this.returnedState ??= `apply() changed nothing at entry ${index}, and returned what looks like a new state; a returned value is only the call's result, so change the state in place`;
  }

  /** @throws ReplicationError `STORAGE_FAILED` if the rejection would mislead the caller */
  checkRejection({ fields }: Rejection, index: number): void {
    if (this.#hash(this.#state) === this.#expected) return;
    const problem = `apply() changed the state and then rejected entry ${index} with ${fields.code ?? fields.name}; nothing is rolled back, so call reject() or throw a declared error before the first change`;
    throw contractError(problem, index);
  }
}

/** Whether a result has the state's class and all its fields, but another content. */
function isNextState(result: unknown, state: object): boolean {
  if (!isObject(result) || classOf(result) !== classOf(state)) return false;
  const hasFields = Object.keys(state).every((key) => Object.hasOwn(result, key));
  return hasFields && hashState(result).hash !== hashState(state).hash;
}

function frozenCopy<State extends object>(state: State): State {
  const copy = runAtOnce(copyAsDecoded(state)) as State;
  for (const part of reachableFrom(copy)) {
    for (const name of mutatorsOf(part)) Object.defineProperty(part, name, { value: refuseChange });
    if (!ArrayBuffer.isView(part)) Object.freeze(part);
  }
  return copy;
}

/** The methods that work in spite of `Object.freeze`. */
function mutatorsOf(value: object): readonly string[] {
  if (types.isMap(value)) return ["set", "delete", "clear"];
  if (types.isSet(value)) return ["add", "delete", "clear"];
  return types.isDate(value) ? DATE_SETTERS : [];
}

function refuseChange(): never {
  throw new TypeError("a read cannot change the state; change a copy, or send a command");
}
