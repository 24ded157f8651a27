import { deserialize, serialize } from "node:v8";
import { isPromiseLike } from "../base/index.js";
import {
  type ApplyContext,
  REJECTION_CODES,
  type RejectionCode,
  type StateMachineDefinition,
} from "./definition.js";
import { findNonJson } from "./json-check.js";
import { type Outcome, OutcomeKind } from "./request-cache.js";
import { findDifference, hashState, mix } from "./state-hash.js";
import { contractError, userCodeError } from "./user-error.js";

export type AnyDefinition<State extends object> = StateMachineDefinition<State, unknown, unknown>;

class Rejection extends Error {}

function reject(code: RejectionCode, message: string): never {
  throw new Rejection(`${REJECTION_CODES.includes(code) ? code : "INVALID"}:${message}`);
}

/**
 * One instance of an application's state. All calls to the functions that the application passed to
 * `defineStateMachine` go through this class.
 */
export class ApplicationState<State extends object> {
  readonly value: State;
  readonly #definition: AnyDefinition<State>;

  private constructor(definition: AnyDefinition<State>, method: string, create: () => State) {
    this.#definition = definition;
    this.value = call(method, create);
    if (typeof this.value !== "object" || this.value === null || isPromiseLike(this.value)) {
      throw contractError(`${method}() must return the state, an object that apply() can change`);
    }
  }

  static initial<State extends object>(definition: AnyDefinition<State>): ApplicationState<State> {
    return new ApplicationState(definition, "initial", () => definition.initial());
  }

  static deserialize<State extends object>(
    definition: AnyDefinition<State>,
    bytes: Uint8Array,
  ): ApplicationState<State> {
    // Copy the bytes before deserializing: typed arrays in the restored state share the buffer's
    // memory, so `apply` would otherwise modify the snapshot.
    const snapshot = deserialize(Buffer.from(bytes));
    return new ApplicationState(definition, "restore", () =>
      definition.restore ? definition.restore(snapshot) : snapshot,
    );
  }

  /**
   * Applies one command to the state.
   * @throws ReplicationError `STORAGE_FAILED` if the application throws anything but a rejection;
   * the command may then be partly applied
   */
  apply(command: unknown, info: Omit<ApplyContext, "reject">): Outcome {
    const { index, timestampMs, requestId, reportProgress } = info;
    let result: unknown;
    try {
      const context = { index, timestampMs, requestId, reportProgress, reject };
      result = this.#definition.apply(this.value, command, context);
    } catch (error) {
      if (error instanceof Rejection) return { kind: OutcomeKind.rejected, text: error.message };
      throw userCodeError(`apply() threw at entry ${index}`, error, index);
    }
    if (result === undefined) return { kind: OutcomeKind.applied, text: "" };
    if (isPromiseLike(result)) {
      throw contractError(
        `apply() returned a promise at entry ${index}; it must be synchronous`,
        index,
      );
    }
    const problem = findNonJson(result, "result", true);
    // Serialize the result now: it may refer to part of the state, which the next command changes.
    if (problem === undefined) return { kind: OutcomeKind.applied, text: JSON.stringify(result) };
    return { kind: OutcomeKind.unavailable, text: `${problem}, and results must be JSON` };
  }

  hash(): number {
    return hashApplication(this.#definition, this.value);
  }

  /**
   * Serializes the state and verifies that it can be restored. The log is truncated up to a
   * snapshot, so a field that the snapshot omits would be lost on every replica.
   * @param reportProgress - called between the passes over the state
   * @throws ReplicationError `STORAGE_FAILED` naming the field that differs after the restore
   */
  serialize(reportProgress = () => {}): Buffer {
    const definition = this.#definition;
    const snapshot = snapshotOf(definition, this.value);
    let bytes: Buffer;
    try {
      bytes = serialize(snapshot);
    } catch (error) {
      throw userCodeError("snapshot cannot be serialized", error);
    }
    reportProgress();
    const restored = ApplicationState.deserialize(definition, bytes);
    reportProgress();
    const restoredHash = restored.hash();
    reportProgress();
    if (restoredHash === this.hash()) return bytes;
    const [ours, theirs] = [this, restored].map(({ value }) => comparedPart(definition, value));
    const path = findDifference(ours, theirs, "state");
    throw contractError(`snapshot is incomplete: ${path} differs after snapshot() and restore()`);
  }
}

/** Returns the hash by which application states are compared. */
export function hashApplication<State extends object>(
  definition: AnyDefinition<State>,
  state: State,
): number {
  const { hash, hasInstances } = hashState(comparedPart(definition, state));
  if (!hasInstances || definition.digest || !definition.snapshot) return hash;
  // The hash cannot see the private fields of class instances, so also hash the snapshot.
  return mix(hash, hashState(snapshotOf(definition, state)).hash) >>> 0;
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
