import { childrenOf, isObject, kindOf } from "./capture/containers.js";
import { hashState } from "./state-hash.js";

/** Bounds the memory of a search. It is breadth-first, so only the deepest objects are left out. */
const SEARCHED_OBJECTS_MAX = 2 ** 22;

/**
 * SM-15: tells a new state from the value that an arrow function returns by accident. Call it before
 * the migration.
 * @param hasData - whether any command has been applied
 * @returns a function that describes an accidental value, and returns undefined for a new state
 */
export function guardMigration(
  state: object,
  hasData: boolean,
): (returned: object) => string | undefined {
  const formerParts = partsOf(state);
  const { hash } = hashState(state);
  return (returned) => {
    // The fields that a new state takes over from the old one may refer back to their new owner.
    const adopted = new Set(valuesOf(returned));
    if (formerParts.has(returned) || partsOf(state, adopted).has(returned)) {
      return "a part of the state";
    }
    if (!Array.isArray(returned) || Array.isArray(state)) return undefined;
    // `splice`, and `map` used as a loop, return an array that is not part of the state.
    if (hashState(state).hash !== hash) return "an array after changing the state in place";
    const dropsFields = hasData && returned.length === 0 && valuesOf(state).length > 1;
    return dropsFields ? "an empty array in place of a state with several fields" : undefined;
  };
}

function partsOf(root: object, excluded?: ReadonlySet<unknown>): ReadonlySet<object> {
  const parts = new Set([root]);
  for (const part of parts) {
    for (const child of valuesOf(part)) {
      if (parts.size === SEARCHED_OBJECTS_MAX) return parts;
      if (isObject(child) && !excluded?.has(child)) parts.add(child);
    }
  }
  return parts;
}

function valuesOf(value: object): readonly unknown[] {
  return childrenOf(value, kindOf(value));
}
