import { childrenOf, reachableFrom } from "./capture/containers.ts";
import { hashState } from "./state-hash.ts";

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
  const formerParts = reachableFrom(state);
  const { hash } = hashState(state);
  return (returned) => {
    // The fields that a new state takes over from the old one may refer back to their new owner.
    const adopted = new Set(childrenOf(returned));
    if (formerParts.has(returned) || reachableFrom(state, adopted).has(returned)) {
      return "a part of the state";
    }
    if (!Array.isArray(returned) || Array.isArray(state)) return undefined;
    // `splice`, and `map` used as a loop, return an array that is not part of the state.
    if (hashState(state).hash !== hash) return "an array after changing the state in place";
    const dropsFields = hasData && returned.length === 0 && childrenOf(state).length > 1;
    return dropsFields ? "an empty array in place of a state with several fields" : undefined;
  };
}
