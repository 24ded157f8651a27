import { activityJson } from "../catalog/activity.js";
import type { Cell } from "../types/arrays.js";
import { checkWellFormed } from "../types/encodings.js";
import { TIME_FUNCTIONS } from "./datetime.js";
import type { FunctionContext, SqlFunction } from "./function.js";
import { JSON_UPDATE_FUNCTIONS } from "./json-updates.js";
import { metered, meteringFunctions } from "./metering.js";
import { NUMBER_FUNCTIONS } from "./numbers.js";
import { patternFunctions } from "./patterns.js";
import { sessionFunctions, VOLATILE_FUNCTIONS } from "./session-calls.js";
import { TEXT_FUNCTIONS } from "./strings.js";
import { systemFunctions } from "./system.js";

/** Functions that can return different results for the same arguments. */
const VOLATILE = new Set([...VOLATILE_FUNCTIONS, "listening_channels", "stat_activity"]);

export interface LibraryFunction {
  readonly name: string;
  readonly isDeterministic: boolean;
  /** The function's implementation. Returns NULL if any argument is NULL. */
  readonly call: (...args: readonly Cell[]) => Cell;
}

/** All scalar functions that compiled statements call. Their SQLite names start with `_`. */
export function functionLibrary(
  context: FunctionContext,
  own: Readonly<Record<string, SqlFunction>>,
): readonly LibraryFunction[] {
  const all = {
    ...TEXT_FUNCTIONS,
    ...TIME_FUNCTIONS,
    ...NUMBER_FUNCTIONS,
    ...JSON_UPDATE_FUNCTIONS,
    ...systemFunctions(context),
    ...sessionFunctions(context),
    ...patternFunctions(() => context.watch(), context.memory),
    stat_activity: () => activityJson(context),
    ...own,
  };
  const meters = Object.entries(meteringFunctions(context.memory)).map(([name, call]) => ({
    name: `_${name}`,
    isDeterministic: false,
    call: call as LibraryFunction["call"],
  }));
  const strict = Object.entries(all).map(([name, run]): LibraryFunction => {
    const unmetered = run as (...args: readonly Cell[]) => Cell | boolean | undefined;
    const call = metered(name, unmetered, context.memory);
    return {
      name: `_${name}`,
      isDeterministic: !VOLATILE.has(name),
      call: (...args) => {
        for (const one of args) if (one === null) return null;
        const result = call(args);
        if (typeof result === "boolean") return result ? 1n : 0n;
        if (typeof result === "string") checkWellFormed(result);
        return result ?? null;
      },
    };
  });
  return [...strict, ...meters];
}
