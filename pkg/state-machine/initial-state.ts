import { type AnyDefinition, ApplicationState } from "./application-state.ts";
import { atVersion, FIRST_VERSION } from "./at-version.ts";
import { classOf, reachableFrom } from "./capture/containers.ts";
import { runAtOnce } from "./capture/steps.ts";
import { contractError } from "./user-error.ts";

/**
 * SM-30: creates the state before the first entry, at a start without a snapshot and for each
 * rebuild. `initial()` may return objects that it has returned before, as `{ ...EMPTY }` does. A
 * replay onto those would apply every command twice, so states are decoded from serialized bytes.
 */
export class InitialState<State extends object> {
  readonly #definition: AnyDefinition<State>;
  /** The first state before any command. It has only a hash if it cannot be serialized. */
  #original: { readonly bytes: Buffer } | { readonly hash: number } | undefined;

  constructor(definition: AnyDefinition<State>) {
    this.#definition = atVersion(definition, FIRST_VERSION);
  }

  /** @throws ReplicationError `STORAGE_FAILED` if the first state cannot be reproduced */
  create(): ApplicationState<State> {
    const original = this.#original;
    if (original === undefined) return this.#createFirst();
    if ("bytes" in original) return ApplicationState.deserialize(this.#definition, original.bytes);
    const state = ApplicationState.initial(this.#definition);
    if (state.hash() === original.hash) return state;
    throw contractError(
      "initial() returned another state than at the start; it must create new objects in each call",
    );
  }

  #createFirst(): ApplicationState<State> {
    const state = ApplicationState.initial(this.#definition);
    try {
      this.#original = { bytes: runAtOnce(state.serialize()) };
    } catch {
      // The first snapshot reports this defect, which does not stop a node.
      this.#original = { hash: hashIfPossible(state) };
      return state;
    }
    // Commands change a copy of shared objects, which other nodes in this process also start from.
    const objects = reachableFrom(state.value);
    const others = reachableFrom(ApplicationState.initial(this.#definition).value);
    return [...others].some((one) => objects.has(one) && isMutable(one)) ? this.create() : state;
  }
}

/** Freezing protects neither the members of a collection nor private fields. */
function isMutable(value: object): boolean {
  return !(Object.isFrozen(value) && ["Object", "Array"].includes(classOf(value)));
}

/** Returns NaN, which equals no hash, if the application's `digest` or `snapshot` throws. */
export function hashIfPossible(state: Pick<ApplicationState<object>, "hash">): number {
  try {
    return state.hash();
  } catch {
    return Number.NaN;
  }
}
