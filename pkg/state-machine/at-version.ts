import { isPromiseLike } from "../base/index.js";
import type { StateMachineDefinition } from "./definition.js";
import { contractError, userCodeError } from "./user-error.js";

type Definition<State extends object> = StateMachineDefinition<State, unknown, unknown>;

/** The version of `initial()`, and of a definition that declares none. */
export const FIRST_VERSION = 1;

/** The functions of a definition for a state of one version. */
export function atVersion<State extends object>(
  definition: Definition<State>,
  version: number,
): Definition<State> {
  // Without `version`, a function may have another second parameter, as `structuredClone` has.
  if (definition.version === undefined) return definition;
  const { snapshot, restore, digest } = definition;
  return {
    initial: () => migrate(definition, definition.initial(), { from: FIRST_VERSION, to: version }),
    apply: definition.apply.bind(definition),
    ...(snapshot && { snapshot: (state) => snapshot.call(definition, state, version) }),
    ...(restore && { restore: (value) => restore.call(definition, value, version) }),
    ...(digest && { digest: (state) => digest.call(definition, state, version) }),
  };
}

/**
 * Runs the migration of each version after `from`, for the log entry at `index`.
 * @throws ReplicationError `STORAGE_FAILED`; the state may then be partly migrated
 */
export function migrate<State extends object>(
  definition: Definition<State>,
  before: State,
  { from, to, index }: { readonly from: number; readonly to: number; readonly index?: number },
): State {
  const where = index === undefined ? "" : ` at entry ${index}`;
  let state = before;
  for (let version = from + 1; version <= to; version += 1) {
    let returned: unknown;
    try {
      returned = definition.migrate?.(state, version);
    } catch (error) {
      throw userCodeError(`migrate() to version ${version} threw${where}`, error, index);
    }
    if (typeof returned !== "object" || returned === null || returned === state) continue;
    if (isPromiseLike(returned)) {
      throw contractError(`migrate() returned a promise${where}; it must be synchronous`, index);
    }
    // `(state) => (state.tags = [])` would replace the whole state by the new field.
    if (Object.values(state).includes(returned)) {
      const problem = `migrate() returned a field of the state${where}; return nothing, or a new object`;
      throw contractError(problem, index);
    }
    state = returned as State;
  }
  return state;
}
