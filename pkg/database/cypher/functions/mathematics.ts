import { Float, float, toNumber, type Value } from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import type { ExecutionState } from "../executor/state.ts";
import { BOOLEAN, FLOAT, INTEGER, NUMBER, STRING, type StaticType } from "../types.ts";
import type { FunctionDefinition, FunctionParameter } from "./definition.ts";

type Numeric = number | bigint | Float;
const number: FunctionParameter = { name: "number", kinds: ["number"] };

const define = (
  name: string,
  description: string,
  parameters: readonly FunctionParameter[],
  returns: StaticType,
  call: (values: readonly Value[], run: ExecutionState) => Value,
): FunctionDefinition => ({
  name,
  category: "Numeric",
  description,
  parameters,
  returns,
  call,
});

/** Defines a function from FLOAT to FLOAT. */
const real = (name: string, description: string, compute: (value: number) => number) =>
  define(name, description, [number], FLOAT, ([value]) =>
    float(compute(toNumber(value as Numeric))),
  );

function absolute([value]: readonly Value[]): Value {
  if (typeof value === "bigint") {
    if (value !== -(2n ** 63n)) return value < 0n ? -value : value;
    const message = "The absolute value does not fit into 64 bits";
    throw runtimeError("ArithmeticError", "NumberOutOfRange", message);
  }
  return value instanceof Float ? float(Math.abs(value.value)) : Math.abs(value as number);
}

const ROUNDINGS: Readonly<Record<string, (value: number) => number>> = {
  UP: (value) => (value < 0 ? Math.floor(value) : Math.ceil(value)),
  DOWN: Math.trunc,
  CEILING: Math.ceil,
  FLOOR: Math.floor,
  HALF_UP: (value) => Math.sign(value) * Math.round(Math.abs(value)),
  HALF_DOWN: (value) => Math.sign(value) * Math.ceil(Math.abs(value) - 0.5),
  HALF_EVEN: (value) => {
    const below = Math.floor(value);
    const rest = value - below;
    return rest === 0.5 ? below + Math.abs(below % 2) : Math.round(value);
  },
};

/**
 * Implements `round()`. At precision 0 without a mode, ties round toward positive infinity, as in
 * `Math.round`. Otherwise they round away from zero, unless the mode specifies another rule.
 */
function round([value, places = 0, mode]: readonly Value[]): Value {
  const given = toNumber(value as Numeric);
  const digits = toNumber(places as Numeric);
  if (digits === 0 && mode === undefined) return float(Math.round(given));
  const rounding = ROUNDINGS[(mode as string | undefined)?.toUpperCase() ?? "HALF_UP"];
  if (rounding === undefined) {
    const message = `Unknown rounding mode '${String(mode)}': use ${Object.keys(ROUNDINGS).join(", ")}`;
    throw runtimeError("ArgumentError", "InvalidArgumentValue", message);
  }
  // Shift the decimal point in the string form, because 1.005 * 100 = 100.49999999999999.
  const moved = Number(`${given}e${digits}`);
  const scaled = Number.isFinite(moved) ? moved : given * 10 ** digits;
  const rounded = Number(`${rounding(scaled)}e${-digits}`);
  return float(Number.isFinite(rounded) ? rounded : given);
}

export const MATHEMATICAL_FUNCTIONS: readonly FunctionDefinition[] = [
  define("abs", "The absolute value.", [number], NUMBER, absolute),
  define(
    "sign",
    "-1, 0 or 1.",
    [number],
    INTEGER,
    ([value]) => Math.sign(toNumber(value as Numeric)) + 0,
  ),
  define(
    "round",
    "Rounds to the nearest integer, or to a number of decimal places.",
    [
      number,
      { name: "places", kinds: ["integer"], optional: true },
      { name: "mode", kinds: ["string"], optional: true },
    ],
    FLOAT,
    round,
  ),
  real("ceil", "Rounds up to an integer.", Math.ceil),
  real("floor", "Rounds down to an integer.", Math.floor),
  real("sqrt", "The square root.", Math.sqrt),
  real("exp", "e to the power of a number.", Math.exp),
  real("log", "The natural logarithm.", Math.log),
  real("log10", "The logarithm to base 10.", Math.log10),
  real("sin", "The sine.", Math.sin),
  real("cos", "The cosine.", Math.cos),
  real("tan", "The tangent.", Math.tan),
  real("cot", "The cotangent.", (value) => 1 / Math.tan(value)),
  real("asin", "The arcsine.", Math.asin),
  real("acos", "The arccosine.", Math.acos),
  real("atan", "The arctangent.", Math.atan),
  real("sinh", "The hyperbolic sine.", Math.sinh),
  real("cosh", "The hyperbolic cosine.", Math.cosh),
  real("tanh", "The hyperbolic tangent.", Math.tanh),
  real("coth", "The hyperbolic cotangent.", (value) => 1 / Math.tanh(value)),
  real("degrees", "Radians as degrees.", (value) => (value * 180) / Math.PI),
  real("radians", "Degrees as radians.", (value) => (value * Math.PI) / 180),
  real("haversin", "Half the versine.", (value) => (1 - Math.cos(value)) / 2),
  define(
    "atan2",
    "The arctangent of y / x, in the quadrant of the point (x, y).",
    [number, { ...number, name: "x" }],
    FLOAT,
    (values) => float(Math.atan2(toNumber(values[0] as Numeric), toNumber(values[1] as Numeric))),
  ),
  define("isNaN", "Whether a number is NaN.", [number], BOOLEAN, ([value]) =>
    Number.isNaN(toNumber(value as Numeric)),
  ),
  define("pi", "3.14159…", [], FLOAT, () => Math.PI),
  define("e", "2.71828…", [], FLOAT, () => Math.E),
  {
    ...define("rand", "A random number from 0 to 1.", [], FLOAT, (_values, run) => run.random()),
    volatile: true,
  },
  {
    ...define("randomUUID", "A random UUID.", [], STRING, (_values, run) => randomUuid(run)),
    volatile: true,
  },
];

/** Generates a version 4 UUID (RFC 9562), which has 122 random bits. */
export function randomUuid({ context }: ExecutionState): string {
  const hex = (digits: number, fixed = 0, bits = 4 * digits) =>
    (fixed + Math.floor(context.random() * 2 ** bits)).toString(16).padStart(digits, "0");
  return `${hex(8)}-${hex(4)}-4${hex(3)}-${hex(4, 0x8000, 14)}-${hex(12)}`;
}
