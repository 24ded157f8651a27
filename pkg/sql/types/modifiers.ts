import type { SqlType } from "./types.js";

/** Packs a length or precision into PostgreSQL's `typmod`; -1 means none. */
export function typeModifier(type: SqlType, [first, second = 0]: readonly number[]): number {
  if (first === undefined) return -1;
  if (type === "varchar" || type === "bpchar") return first + 4;
  return type === "numeric" ? first * 65_536 + second + 4 : first;
}

/** Formats a `typmod`, for example as `(10,2)`. */
export function modifierText(type: SqlType, modifier: number): string {
  if (modifier < 0) return "";
  if (type === "varchar" || type === "bpchar") return `(${modifier - 4})`;
  if (type !== "numeric") return `(${modifier})`;
  return `(${(modifier - 4) >> 16},${(modifier - 4) & 65_535})`;
}
