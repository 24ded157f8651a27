import { activityJson } from "../catalog/activity.ts";
import { STORED_NUMERIC_FUNCTIONS } from "../tables/stored-numeric.ts";
import { overlaps } from "../temporal/arithmetic.ts";
import type { Cell } from "../types/arrays.ts";
import { checkWellFormed } from "../types/encodings.ts";
import { floatCell } from "../types/numbers.ts";
import { ARRAY_FUNCTIONS, LENIENT_ARRAY_FUNCTIONS } from "./arrays.ts";
import { castFunctions } from "./casts.ts";
import { timeFunctions } from "./datetime.ts";
import { FLOAT_FUNCTIONS, libm } from "./floats.ts";
import type { FunctionContext, SqlFunction } from "./function.ts";
import { JSON_FUNCTIONS, jsonBuilders, jsonKeyFunction } from "./json.ts";
import { JSON_UPDATE_FUNCTIONS } from "./json-updates.ts";
import { metered, meteringFunctions } from "./metering.ts";
import { NUMBER_FUNCTIONS } from "./numbers.ts";
import { numericFunctions } from "./numerics.ts";
import { patternFunctions } from "./patterns.ts";
import { sessionFunctions, VOLATILE_FUNCTIONS } from "./session-calls.ts";
import { TEXT_FUNCTIONS } from "./strings.ts";
import { systemFunctions } from "./system.ts";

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
