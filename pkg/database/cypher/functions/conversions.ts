import {
  Float,
  float,
  integer,
  isList,
  kindOf,
  scalarToString,
  toNumber,
  type Value,
} from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import { BOOLEAN, FLOAT, INTEGER, listOf, STRING, type StaticType } from "../types.ts";
import type { FunctionDefinition } from "./definition.ts";

/**
 * Converts a value to one target type. Returns undefined if the value's type is not convertible,
 * and null for a string that does not parse.
 */
type Convert = (value: Value) => Value | undefined;

const INTEGER_TEXT = /^\s*[+-]?\d+\s*$/;
const FLOAT_TEXT = /^\s*[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?\s*$/i;

function truncateToInteger(value: number): Value {
  if (!Number.isFinite(value)) return value > 0 ? 2n ** 63n - 1n : value < 0 ? -(2n ** 63n) : 0;
  const whole = Math.trunc(value);
  return Number.isSafeInteger(whole) ? whole + 0 : integer(BigInt(whole));
}

const toInteger: Convert = (value) => {
  if (typeof value === "bigint") return value;
  if (typeof value === "number" || value instanceof Float)
    return truncateToInteger(toNumber(value));
  if (typeof value === "boolean") return value ? 1 : 0;
  if (typeof value !== "string") return undefined;
  try {
    if (INTEGER_TEXT.test(value)) return integer(BigInt(value.trim().replace(/^\+/, "")));
    return FLOAT_TEXT.test(value) ? truncateToInteger(Number(value)) : null;
  } catch {
    return null;
  }
};

const toFloat: Convert = (value) => {
  if (typeof value === "number" || typeof value === "bigint" || value instanceof Float) {
    return float(toNumber(value));
  }
  if (typeof value !== "string") return undefined;
  if (/^\s*[+-]?(nan|infinity)\s*$/i.test(value)) {
    return /nan/i.test(value) ? Number.NaN : value.includes("-") ? -Infinity : Infinity;
  }
  return FLOAT_TEXT.test(value) ? float(Number(value)) : null;
};

const toBoolean: Convert = (value) => {
  if (typeof value === "boolean") return value;
  if (kindOf(value) === "integer") return value !== 0;
  if (typeof value !== "string") return undefined;
  const text = value.trim().toLowerCase();
  return text === "true" ? true : text === "false" ? false : null;
};

const toText: Convert = (value) => scalarToString(value) ?? undefined;

function conversion(
  name: string,
  target: string,
  returns: StaticType,
  convert: Convert,
): readonly FunctionDefinition[] {
  const lenient = (value: Value): Value => (value === null ? null : (convert(value) ?? null));
  return [
    {
      name,
      category: "Scalar",
      description: `Converts a value to ${target}; null for a string that does not parse.`,
      parameters: [{ name: "value" }],
      returns,
      call: ([value = null]) => {
        const converted = convert(value);
        if (converted !== undefined) return converted;
        const message = `Invalid input for ${name}(): a ${kindOf(value)} cannot be converted to ${target}`;
        throw runtimeError("TypeError", "InvalidArgumentValue", message);
      },
    },
    {
      name: `${name}OrNull`,
      category: "Scalar",
      description: `Converts a value to ${target}; null if that is not possible.`,
      parameters: [{ name: "value" }],
      returns,
      call: ([value = null]) => lenient(value),
    },
    {
      name: `${name}List`,
      category: "List",
      description: `Converts each item of a list to ${target}; null where that is not possible.`,
      parameters: [{ name: "list", kinds: ["list"] }],
      returns: listOf(returns),
      call: ([value = null]) => (isList(value) ? value.map(lenient) : null),
    },
  ];
}

export const CONVERSION_FUNCTIONS: readonly FunctionDefinition[] = [
  ...conversion("toInteger", "an integer", INTEGER, toInteger),
  ...conversion("toFloat", "a float", FLOAT, toFloat),
  ...conversion("toBoolean", "a boolean", BOOLEAN, toBoolean),
  ...conversion("toString", "a string", STRING, toText),
];
