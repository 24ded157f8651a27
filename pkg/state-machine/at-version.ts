import { isPromiseLike } from "../base/index.ts";
import { CHECKS, type StateMachineDefinition } from "./definition.ts";
import { guardMigration } from "./migration-guard.ts";
import { contractError, userCodeError } from "./user-error.ts";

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
    ...(definition.errors && { errors: definition.errors }),
    ...(CHECKS in definition && { [CHECKS]: definition[CHECKS] }),
    ...(snapshot && { snapshot: (state) => snapshot.call(definition, state, version) }),
    ...(restore && { restore: (value) => restore.call(definition, value, version) }),
    ...(digest && { digest: (state) => digest.call(definition, state, version) }),
  };
}

export interface Migration {
  readonly from: number;
  readonly to: number;
  /** The log entry that raises the version. */
  readonly index?: number;
  /** False for an entry that a release without the check may have applied. */
  readonly isChecked?: boolean;
  /** Whether any command has been applied. */
  readonly hasData?: boolean;
}

/**
 * Runs the migration of each version after `from`.
 * @throws ReplicationError `STORAGE_FAILED`; the state may then be partly migrated
 */
export function migrate<State extends object>(
  definition: Definition<State>,
  before: State,
  { from, to, index, isChecked = false, hasData = false }: Migration,
): State {
  if (definition.migrate === undefined) return before;
  const where = index === undefined ? "" : ` at entry ${index}`;
  let state = before;
  for (let version = from + 1; version <= to; version += 1) {
    const guard = isChecked ? guardMigration(state, hasData) : undefined;
    let returned: unknown;
    try {
      returned = definition.migrate(state, version);
    } catch (error) {
      throw userCodeError(`migrate() to version ${version} threw${where}`, error, index);
    }
    if (typeof returned !== "object" || returned === null || returned === state) continue;
    if (isPromiseLike(returned)) {
      throw contractError(`migrate() returned a promise${where}; it must be synchronous`, index);
    }
    // `(state) => (state.tags = [])` would replace the whole state by the new field.
    const accident = Object.values(state).includes(returned)
      ? "a field of the state"
      : guard?.(returned);
    if (accident !== undefined) {
      const problem = `migrate() returned ${accident}${where}, which would replace the whole state; change the state in place and return nothing, or leave it unchanged and return a new object`;
      throw contractError(problem, index);
    }
    state = returned as State;
  }
  return state;
}
