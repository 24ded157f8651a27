import { serialize } from "node:v8";
import { isPromiseLike } from "../base/index.ts";
import { encodeRejection } from "./application-error.ts";
import { atVersion, type Migration, migrate } from "./at-version.ts";
import { compare } from "./capture/compare.ts";
import { inspect } from "./capture/inspect.ts";
import { copyAsDecoded, decodeState, encodeTable } from "./capture/state-codec.ts";
import { runAtOnce, type Steps } from "./capture/steps.ts";
import {
  CHECKS,
  type CommandContext,
  reject,
  rejectionOf,
  type StateMachineDefinition,
} from "./definition.ts";
import { findNonJson } from "./json-check.ts";
import { MACHINE_LIMITS } from "./limits.ts";
import { type Outcome, OutcomeKind } from "./request-cache.ts";
import { StateChecks } from "./state-checks.ts";
import { hashInSteps, mix } from "./state-hash.ts";
import { CommandException, contractError, refusePromise, userCodeError } from "./user-error.ts";

export interface AnyDefinition<State extends object>
  extends StateMachineDefinition<State, unknown, unknown> {
  readonly commands?: object | undefined;
  readonly [CHECKS]?: boolean;
}

/**
 * One instance of an application's state. All calls to the functions that the application passed to
 * `defineStateMachine` go through this class.
 */
export class ApplicationState<State extends object> {
  readonly value: State;
  readonly #definition: AnyDefinition<State>;
  readonly #checks: StateChecks<State> | undefined;
  /** The hash of `value`; undefined after a command or a read. */
  #hash: number | undefined;
  /** False if a read has run since the current hash was begun. */
  #isHashCurrent = false;

  private constructor(definition: AnyDefinition<State>, method: string, create: () => State) {
    this.#definition = definition;
    this.value = call(method, create);
    if (typeof this.value !== "object" || this.value === null || isPromiseLike(this.value)) {
      throw contractError(`${method}() must return the state, an object that apply() can change`);
    }
    if (definition[CHECKS]) {
      const hash = (state: State): number => hashApplication(definition, state, true);
      this.#checks = new StateChecks(this.value, hash, definition.digest !== undefined);
    }
  }

  static initial<State extends object>(definition: AnyDefinition<State>): ApplicationState<State> {
    return new ApplicationState(definition, "initial", () => definition.initial());
  }

  static deserialize<State extends object>(
    definition: AnyDefinition<State>,
    bytes: Uint8Array,
  ): ApplicationState<State> {
    return ApplicationState.#restore(definition, decodeState(bytes));
  }

  static #restore<State extends object>(
    definition: AnyDefinition<State>,
    snapshot: unknown,
  ): ApplicationState<State> {
    return new ApplicationState(definition, "restore", () =>
      definition.restore ? definition.restore(snapshot) : (snapshot as State),
    );
  }

  /** Returns the state of a later version. This instance must not be used afterwards. */
  migrated(definition: AnyDefinition<State>, step: Migration): ApplicationState<State> {
    this.#checks?.checkUnchanged();
    const state = migrate(definition, this.value, step);
    return new ApplicationState(atVersion(definition, step.to), "migrate", () => state);
  }

  /** SM-30: returns a copy that shares no object with the application's constants, if there can be one. */
  detached(): ApplicationState<State> {
    try {
      return ApplicationState.deserialize(this.#definition, runAtOnce(this.serialize()));
    } catch {
      // The next snapshot reports this defect, which does not stop a node.
      return this;
    }
  }

  /** What the checking mode has observed; undefined outside it. */
  get findings(): Pick<StateChecks<State>, "returnedState" | "hasChanged"> | undefined {
    return this.#checks;
  }

  /**
   * Applies one command to the state.
   * @throws ReplicationError `STORAGE_FAILED` if the application throws anything but a rejection;
   * the command may then be partly applied
   */
  apply(command: unknown, info: Omit<CommandContext, "reject">): Outcome {
    const { index, term, timestampMs, requestId, version, reportProgress } = info;
    let result: unknown;
    this.#checks?.checkUnchanged();
    this.#hash = undefined;
    try {
      const context = { index, term, timestampMs, requestId, version, reportProgress, reject };
      result = this.#definition.apply(this.value, command, context);
      if (result !== undefined && isPromiseLike(result)) refusePromise(result);
    } catch (error) {
      const rejection = rejectionOf(error, this.#definition.errors);
      if (!rejection) throw new CommandException(error, index);
      this.#checks?.checkRejection(rejection, index);
      return encodeRejection(rejection);
    }
    this.#checks?.onApplied(result, index);
    if (result === undefined) return { kind: OutcomeKind.applied, text: "" };
    const problem = findNonJson(result, "result", true);
    // Serialize the result now: it may refer to part of the state, which the next command changes.
    if (problem === undefined) return { kind: OutcomeKind.applied, text: JSON.stringify(result) };
    return { kind: OutcomeKind.unavailable, text: `${problem}, and results must be JSON` };
  }

  /** Returns the state for a query, which may change it by mistake. */
  read(): State {
    this.invalidateHash();
    return this.#checks?.view() ?? this.value;
  }

  /** The application may have changed the state outside `apply`. */
  invalidateHash(): void {
    this.#hash = undefined;
    this.#isHashCurrent = false;
  }

  hash(): number {
    return runAtOnce(this.hashInSteps());
  }

  /** No command may be applied before the last step. */
  *hashInSteps(): Steps<number> {
    if (this.#hash !== undefined) return this.#hash;
    this.#isHashCurrent = true;
    const hash = yield* hashApplicationInSteps(this.#definition, this.value, false);
    if (this.#isHashCurrent) this.#hash = hash;
    return hash;
  }

  /**
   * Serializes the state and verifies that it can be restored. The log is truncated up to a
   * snapshot, so a field that the snapshot omits would be lost on every replica.
   * The state must not change before the last step.
   * @throws ReplicationError `STORAGE_FAILED` naming the field that differs after the restore
   */
  *serialize(): Steps<Buffer> {
    this.#checks?.checkUnchanged();
    const definition = this.#definition;
    const snapshot = snapshotOf(definition, this.value);
    const { depth, hasNullPrototype, isData } = yield* inspect(snapshot);
    const usesTable = depth > MACHINE_LIMITS.recursionDepthMax || hasNullPrototype;
    let bytes: Buffer;
    yield;
    try {
      bytes = usesTable ? yield* encodeTable(snapshot as object) : serialize(snapshot);
    } catch (error) {
      throw userCodeError("snapshot cannot be serialized", error);
    }
    yield;
    if (!isData || definition.restore) yield* this.#verify(snapshot);
    return bytes;
  }

  *#verify(snapshot: unknown): Steps<void> {
    const definition = this.#definition;
    const copy = yield* copyAsDecoded(snapshot);
    yield;
    const restored = ApplicationState.#restore(definition, copy).value;
    yield;
    // `initial` and `restore` may list the fields of the state in different orders.
    const isRecord = (keys: readonly PropertyKey[]): boolean => {
      const initial = Object(comparedPart(definition, ApplicationState.initial(definition).value));
      return keys.every((key) => Object.hasOwn(initial, key));
    };
    const ours = comparedPart(definition, this.value);
    let found = yield* compare(ours, comparedPart(definition, restored), isRecord);
    if (!found.difference && found.hasInstances && definition.snapshot && !definition.digest) {
      // Private fields are visible only in the snapshot.
      found = yield* compare(snapshot, snapshotOf(definition, restored), () => true);
    }
    if (found.difference === undefined) return;
    throw contractError(
      `snapshot is incomplete: ${found.difference} after snapshot() and restore()`,
    );
  }
}

/** Returns the hash by which application states are compared. */
export function hashApplication<State extends object>(
  definition: AnyDefinition<State>,
  state: State,
  isOrdered = false,
): number {
  return runAtOnce(hashApplicationInSteps(definition, state, isOrdered));
}

function* hashApplicationInSteps<State extends object>(
  definition: AnyDefinition<State>,
  state: State,
  isOrdered: boolean,
): Steps<number> {
  const { hash, hasInstances } = yield* hashInSteps(comparedPart(definition, state), isOrdered);
  if (!hasInstances || definition.digest || !definition.snapshot) return hash;
  // The hash cannot see the private fields of class instances, so also hash the snapshot.
  const ofSnapshot = yield* hashInSteps(snapshotOf(definition, state), isOrdered);
  return mix(hash, ofSnapshot.hash) >>> 0;
}

function snapshotOf<State extends object>(definition: AnyDefinition<State>, state: State): unknown {
  return call("snapshot", () => (definition.snapshot ? definition.snapshot(state) : state));
}

function comparedPart<State extends object>(
  definition: AnyDefinition<State>,
  state: State,
): unknown {
  return call("digest", () => (definition.digest ? definition.digest(state) : state));
}

function call<T>(method: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw userCodeError(`${method}() threw`, error);
  }
}
