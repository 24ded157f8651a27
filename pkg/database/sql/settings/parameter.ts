import { SqlError, unsupported } from "../errors.ts";
import { type BaseUnit, formatQuantity, parseQuantity, unitsHint } from "./quantities.ts";

/** A configuration parameter, as `SET`, `SHOW` and `pg_settings` know it. */
export interface Parameter {
  readonly name: string;
  readonly default: string;
  readonly type: "bool" | "enum" | "integer" | "real" | "string";
  /**
   * Returns the canonical form of a new value. Missing if the parameter cannot be changed.
   * @throws SqlError `22023` for an invalid value, `0A000` for one that is not supported
   */
  readonly parse?: (value: string, current: string) => string;
}

export function invalidValue(name: string, value: string, hint?: string): SqlError {
  return new SqlError("22023", `invalid value for parameter "${name}": "${value}"`, { hint });
}

/** Accepts PostgreSQL's spellings of a boolean and their unambiguous prefixes. */
export function parseBoolean(value: string): boolean | undefined {
  if (/^(on|1|t|tr|tru|true|y|ye|yes)$/i.test(value)) return true;
  return /^(of|off|0|f|fa|fal|fals|false|n|no)$/i.test(value) ? false : undefined;
}

const onOff = (isOn: boolean): string => (isOn ? "on" : "off");

export function boolean(name: string, isOn: boolean): Parameter {
  const parse = (value: string): string => {
    const parsed = parseBoolean(value);
    if (parsed !== undefined) return onOff(parsed);
    throw new SqlError("22023", `parameter "${name}" requires a Boolean value`);
  };
  return { name, default: onOff(isOn), type: "bool", parse };
}

/** @param values - the first one is the default */
export function enumeration(name: string, ...values: readonly string[]): Parameter {
  const parse = (value: string): string => {
    const asBoolean = parseBoolean(value);
    const wanted = asBoolean === undefined ? value.toLowerCase() : onOff(asBoolean);
    const found = values.find((one) => one.toLowerCase() === wanted);
    if (found !== undefined) return found;
    throw invalidValue(name, value, `Available values: ${values.join(", ")}.`);
  };
  return { name, default: values[0] as string, type: "enum", parse };
}

const NUMBER = /^\s*[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?\s*$/i;

export function integer(name: string, initial: number, min = -1, max = 2 ** 31 - 1): Parameter {
  const parse = (value: string): string => {
    if (!NUMBER.test(value)) throw invalidValue(name, value);
    const rounded = Math.round(Number(value));
    if (rounded >= min && rounded <= max) return String(rounded);
    const message = `${rounded} is outside the valid range for parameter "${name}" (${min} .. ${max})`;
    throw new SqlError("22023", message);
  };
  return { name, default: String(initial), type: "integer", parse };
}

export function real(name: string, initial: number): Parameter {
  const parse = (value: string): string => {
    if (!NUMBER.test(value)) throw invalidValue(name, value);
    return String(Number(Number(value).toPrecision(6)));
  };
  return { name, default: String(initial), type: "real", parse };
}

export function quantity(name: string, initial: string, base: BaseUnit): Parameter {
  const parse = (value: string): string => {
    const count = parseQuantity(value, base);
    if (count === undefined) throw invalidValue(name, value, unitsHint(base));
    return formatQuantity(count, base);
  };
  return { name, default: initial, type: "integer", parse };
}

export function string(
  name: string,
  initial: string,
  parse: NonNullable<Parameter["parse"]> = (value) => value,
): Parameter {
  return { name, default: initial, type: "string", parse };
}

export function constant(name: string, value: string): Parameter {
  const type = /^\d+$/.test(value) ? "integer" : /^(on|off)$/.test(value) ? "bool" : "string";
  return { name, default: value, type };
}

/** Rejects the valid values that are not implemented: all but the default and those that match `also`. */
export function restricted(parameter: Parameter, also?: RegExp): Parameter {
  const parse = (value: string, current: string): string => {
    const parsed = parameter.parse?.(value, current) as string;
    if (parsed === parameter.default || also?.test(parsed)) return parsed;
    const hint = `keep the default, '${parameter.default}'`;
    throw unsupported(`${parameter.name} = ${value}`, undefined, hint);
  };
  return { ...parameter, parse };
}
