import { SqlError } from "../errors.ts";
import { KEYWORDS } from "./keywords.ts";
import { findUnit, type Unit } from "./names.ts";

/** The first argument of `extract` and `date_trunc`. */
export type Field = Unit | "epoch" | "julian" | "dow" | "isodow" | "doy" | "isoyear";

const OTHER_FIELDS: ReadonlyMap<string, Field> = new Map([
  ...(["epoch", "julian", "dow", "isodow", "doy", "isoyear"] as const).map(
    (field) => [field, field] as const,
  ),
  ["j", "julian"],
  ["jd", "julian"],
  ["mm", "minute"],
]);

export const unknownField = (name: string, type: string): SqlError =>
  new SqlError("22023", `unit "${name}" not recognized for type ${type}`);

export const unsupportedField = (name: string, type: string): SqlError =>
  new SqlError("0A000", `unit "${name}" not supported for type ${type}`);

export function fieldNamed(name: string, type: string): Field {
  const field = findUnit(name) ?? OTHER_FIELDS.get(name.toLowerCase());
  if (field !== undefined) return field;
  const isReserved = ["now", "relative-day", "special"].includes(KEYWORDS.get(name)?.kind ?? "");
  throw (isReserved && /^(date|timestamp)/.test(type) ? unsupportedField : unknownField)(
    name,
    type,
  );
}
