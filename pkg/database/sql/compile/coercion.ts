import { isInteger, isNumber, isOid, isText, type SqlType } from "../types/types.ts";

/** The cost of an implicit cast; undefined if there is none. Untyped values prefer text. */
export function distance(from: SqlType, to: SqlType): number | undefined {
  if (from === to) return 0;
  if (from === "unknown" && to === "float8") return 0.19;
  if (from === "unknown") return to === "text" ? 0.1 : isText(to) ? 0.15 : isOid(to) ? 0.3 : 0.2;
  if (isText(from) && isText(to)) return 1;
  if (isOid(from) && (to === "oid" || to === "int8")) return 1;
  if (isOid(to)) return isInteger(from) ? 2 : undefined;
  if (isNumber(from) && isNumber(to)) return numberDistance(from, to);
  if (from === "date" && to === "timestamptz") return 1;
  if (from === "date" && to === "timestamp") return 2;
  if (from === "timestamp" && to === "timestamptz") return 1;
  if (from === "time" && to === "interval") return 1;
  return undefined;
}

/** As in PostgreSQL, an exact match counts most, and `double precision` is preferred otherwise. */
function numberDistance(from: SqlType, to: SqlType): number | undefined {
  const order = ["int2", "int4", "int8", "numeric", "float4", "float8"];
  if (order.indexOf(from) > order.indexOf(to)) return undefined;
  return to === "float8" ? 1 : 1 + order.indexOf(to) / 100;
}
