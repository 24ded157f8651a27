import { SqlError } from "../errors.ts";
import type { SqlType } from "./types.ts";

/** The scale of a `numeric` is a signed integer of 11 bits. */
const SCALE_MASK = 0x7ff;
const SCALE_SIGN = 0x400;

const NUMERIC_PRECISION_MAX = 1_000;

/** @throws SqlError `22023` unless the modifiers are a valid precision and scale */
export function checkNumericModifiers([
  precision = 1,
  scale = 0,
  ...rest
]: readonly number[]): void {
  const max = NUMERIC_PRECISION_MAX;
  if (rest.length > 0) throw new SqlError("22023", "invalid NUMERIC type modifier");
  if (precision < 1 || precision > max)
    throw new SqlError("22023", `NUMERIC precision ${precision} must be between 1 and ${max}`);
  if (Math.abs(scale) > max)
    throw new SqlError("22023", `NUMERIC scale ${scale} must be between -${max} and ${max}`);
}

/** Packs a length or precision into PostgreSQL's `typmod`; -1 means none. */
export function typeModifier(type: SqlType, [first, second = 0]: readonly number[]): number {
  if (first === undefined) return -1;
  if (type === "varchar" || type === "bpchar") return first + 4;
  return type === "numeric" ? first * 65_536 + (second & SCALE_MASK) + 4 : first;
}

/** Formats a `typmod`, for example as `(10,2)`. */
export function modifierText(type: SqlType, modifier: number): string {
  if (modifier < 0) return "";
  if (type === "varchar" || type === "bpchar") return `(${modifier - 4})`;
  if (type !== "numeric") return `(${modifier})`;
  const scale = (((modifier - 4) & SCALE_MASK) ^ SCALE_SIGN) - SCALE_SIGN;
  return `(${(modifier - 4) >> 16},${scale})`;
}
