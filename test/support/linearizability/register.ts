import { ABSENT, type Guarded, NONE } from "./guarded.ts";

/** The state of a register, as far as the responses determine it. Immutable. */
export interface RegisterState {
  /** A value id, or `ABSENT`. */
  readonly value: number;
  /** The version if `exact`, and otherwise a lower bound. The next write has a higher version. */
  readonly version: number;
  readonly exact: boolean;
  /** Versions above the lower bound that are ruled out. Empty if `exact`. */
  readonly not: readonly number[];
}

const NOTHING: readonly number[] = [];

/** Every register starts absent, before version 1. */
export const INITIAL_STATE: RegisterState = {
  value: ABSENT,
  version: 0,
  exact: true,
  not: NOTHING,
};

/**
 * The sequential specification of the register.
 * @returns the next state (the same object if unchanged), or undefined if the operation's outcome
 * is impossible in this state
 */
export function step(state: RegisterState, operation: Guarded): RegisterState | undefined {
  const found = find(state, operation);
  if (found === undefined || operation.sets === NONE) return found;
  return assign(found, operation.sets, operation.version);
}

/** Checks the preconditions, and narrows the possible versions accordingly. */
function find(state: RegisterState, operation: Guarded): RegisterState | undefined {
  const { needValue, needPresent, needVersion, negated } = operation;
  const plainHolds =
    (needValue === NONE || state.value === needValue) && (!needPresent || state.value !== ABSENT);
  if (needVersion === 0) return plainHolds === !negated ? state : undefined;
  const versionMay = state.value !== ABSENT && mayHave(state, needVersion);
  if (!plainHolds || !versionMay) return negated ? state : undefined;
  if (state.exact) return negated ? undefined : state;
  return negated
    ? without(state, needVersion)
    : { value: state.value, version: needVersion, exact: true, not: NOTHING };
}

function mayHave(state: RegisterState, version: number): boolean {
  if (state.exact) return state.version === version;
  return version >= state.version && !state.not.includes(version);
}

function without(state: RegisterState, excluded: number): RegisterState {
  const not = [...state.not, excluded].sort((a, b) => a - b);
  let version = state.version;
  while (not[0] === version) {
    not.shift();
    version += 1;
  }
  return { value: state.value, version, exact: false, not: not.length === 0 ? NOTHING : not };
}

/** Rewriting the current value may or may not increase the version. */
function assign(state: RegisterState, value: number, version: number): RegisterState | undefined {
  const same = state.value === value;
  if (version > 0) {
    return version > state.version ? { value, version, exact: true, not: NOTHING } : undefined;
  }
  if (same && (value === ABSENT || (!state.exact && state.not.length === 0))) return state;
  const least = same ? state.version : state.version + 1;
  return { value, version: least, exact: value === ABSENT, not: NOTHING };
}
