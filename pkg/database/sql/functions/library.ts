import { activityJson } from "../catalog/activity.js";
import { STORED_NUMERIC_FUNCTIONS } from "../tables/stored-numeric.js";
import { overlaps } from "../temporal/arithmetic.js";
import type { Cell } from "../types/arrays.js";
import { checkWellFormed } from "../types/encodings.js";
import { floatCell } from "../types/numbers.js";
import { ARRAY_FUNCTIONS, LENIENT_ARRAY_FUNCTIONS } from "./arrays.js";
import { castFunctions } from "./casts.js";
import { timeFunctions } from "./datetime.js";
import { FLOAT_FUNCTIONS, libm } from "./floats.js";
import type { FunctionContext, SqlFunction } from "./function.js";
import { JSON_FUNCTIONS, jsonBuilders, jsonKeyFunction } from "./json.js";
import { JSON_UPDATE_FUNCTIONS } from "./json-updates.js";
import { metered, meteringFunctions } from "./metering.js";
import { NUMBER_FUNCTIONS } from "./numbers.js";
import { numericFunctions } from "./numerics.js";
import { patternFunctions } from "./patterns.js";
import { sessionFunctions, VOLATILE_FUNCTIONS } from "./session-calls.js";
import { TEXT_FUNCTIONS } from "./strings.js";
import { systemFunctions } from "./system.js";

/** Functions that can return different results for the same arguments. */
const VOLATILE = new Set([...VOLATILE_FUNCTIONS, "listening_channels", "stat_activity"]);

export interface LibraryFunction {
  readonly name: string;
  readonly isDeterministic: boolean;
  /** The function's implementation. Most return NULL if any argument is NULL. */
  readonly call: (...args: readonly Cell[]) => Cell;
}

/** All scalar functions that compiled statements call. Their SQLite names start with `_`. */
export function functionLibrary(
  context: FunctionContext,
  own: Readonly<Record<string, SqlFunction>>,
): readonly LibraryFunction[] {
  const lenient = {
    overlaps,
    libm,
    ...LENIENT_ARRAY_FUNCTIONS,
    json_key: jsonKeyFunction(context),
  };
  const all = {
    ...lenient,
    ...TEXT_FUNCTIONS,
    ...timeFunctions(context),
    ...NUMBER_FUNCTIONS,
    ...FLOAT_FUNCTIONS,
    ...numericFunctions((work) => context.watch(work)),
    ...STORED_NUMERIC_FUNCTIONS,
    ...ARRAY_FUNCTIONS,
    ...JSON_FUNCTIONS,
    ...JSON_UPDATE_FUNCTIONS,
    ...jsonBuilders(context),
    ...castFunctions(context),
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
  const functions = Object.entries(all).map(([name, run]): LibraryFunction => {
    const unmetered = run as (...args: readonly Cell[]) => Cell | boolean | undefined;
    const call = metered(name, unmetered, context.memory);
    const isStrict = !Object.hasOwn(lenient, name);
    return {
      name: `_${name}`,
      isDeterministic: !VOLATILE.has(name),
      call: (...args) => {
        if (isStrict && args.includes(null)) return null;
        const result = call(args);
        if (typeof result === "boolean") return result ? 1n : 0n;
        if (typeof result === "number") return floatCell(result);
        if (typeof result === "string") checkWellFormed(result);
        return result ?? null;
      },
    };
  });
  return [...functions, ...meters];
}
