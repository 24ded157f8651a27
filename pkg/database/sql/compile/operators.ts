import { SqlError, unsupported } from "../errors.ts";
import { NAME_BYTES_MAX } from "../types/characters.ts";
import {
  type BaseType,
  elementOf,
  isArray,
  isInteger,
  isNumber,
  isOid,
  isText,
  type SqlType,
  typeInfo,
  widerNumber,
} from "../types/types.ts";
import { bitwise, calculate, operandType, prefixed, raise } from "./arithmetic.ts";
import { asText, type CastContext, cast, decide } from "./casts.ts";
import { meteredConcatenation } from "./metering.ts";
import { missingOperator } from "./missing.ts";
import { unpadded } from "./padding.ts";
import { temporalComparand } from "./temporal-casts.ts";
import { isTemporal, temporalArithmetic } from "./temporal-operators.ts";
import { call, collated, hasTrait, infix, literal, type Sql, sql, TRAIT } from "./tree.ts";
import type { Typed } from "./typed.ts";

const COMPARISONS = new Set(["=", "<>", "<", ">", "<=", ">="]);

/** @throws SqlError `42883` for types that the operator does not take */
export function operate(
  operator: string,
  left: Typed,
  right: Typed,
  context: CastContext,
  position: number,
): Typed {
  if (COMPARISONS.has(operator)) return compare(operator, left, right, context, position);
  const found = FAMILIES[operator]?.(left, right, context, operator);
  if (found !== undefined) return found;
  if (left.type === "jsonb" && (operator === "@?" || operator === "@@"))
    throw unsupported(`The jsonpath operator ${operator}`, position);
  throw noOperator(operator, left, right, position);
}

/** @throws SqlError `42883` for a type that the operator does not take */
export function operatePrefix(
  operator: string,
  operand: Typed,
  context: CastContext,
  position: number,
): Typed {
  if (operator === "-" && operand.type === "interval")
    return { sql: call("_negate_interval", operand.sql), type: operand.type };
  const found = prefixed(operator, operand, context);
  if (found !== undefined) return found;
  throw missingOperator(operator, [operand.type], position);
}

const noOperator = (operator: string, left: Typed, right: Typed, position: number): SqlError =>
  missingOperator(operator, [left.type, right.type], position);

/** The type that both can be compared in. */
export function commonType(a: SqlType, b: SqlType): SqlType | undefined {
  if (a === b) return a;
  if (a === "unknown") return b;
  if (b === "unknown") return a;
  if (isText(a) && isText(b)) return "text";
  if (isNumber(a) && isNumber(b)) return widerNumber(a, b);
  if ((isOid(a) && isInteger(b)) || (isOid(b) && isInteger(a))) return "oid";
  if (isArray(a) && isArray(b)) {
    const element = commonType(a.slice(0, -2) as SqlType, b.slice(0, -2) as SqlType);
    return element === undefined ? undefined : (`${element}[]` as SqlType);
  }
  const times = ["date", "timestamp", "timestamptz"] as const;
  const [x, y] = [times.indexOf(a as "date"), times.indexOf(b as "date")];
  return x < 0 || y < 0 ? undefined : times[Math.max(x, y)];
}

/** Types without comparison operators. */
const isUnordered = (type: SqlType): boolean => elementOf(type) === "json" || type === "void";

export function compare(
  operator: string,
  left: Typed,
  right: Typed,
  context: CastContext,
  position: number,
): Typed {
  const [a, b] = comparable(operator, left, right, context, position);
  return { sql: infix(a, operator, b), type: "bool" };
}

/** Both operands of a comparison, converted so that SQLite compares them as PostgreSQL does. */
export function comparable(
  operator: string,
  left: Typed,
  right: Typed,
  context: CastContext,
  position: number,
): readonly [left: Sql, right: Sql] {
  const type = comparisonType(left.type, right.type);
  if (type === undefined || isUnordered(type)) throw noOperator(operator, left, right, position);
  if (isNameColumn(left) && isNameColumn(right)) return [left.sql, right.sql];
  if (isIndexedAsInteger(left, right)) return [left.sql, asInteger(right, operator, true)];
  if (isIndexedAsInteger(right, left)) return [asInteger(left, operator, false), right.sql];
  return [comparand(left, type, context), comparand(right, type, context)];
}

/** The type in which a comparison operator takes its operands. */
export function comparisonType(a: SqlType, b: SqlType): SqlType | undefined {
  if (isNumber(a) && isNumber(b)) return operandType(a, b);
  if ([a, b].includes("time") && [a, b].includes("interval")) return "interval";
  return [a, b].includes("bpchar") && [a, b].includes("varchar") ? "bpchar" : commonType(a, b);
}

const isNameColumn = ({ type, sql: value }: Typed): boolean =>
  type === "name" && value.kind === "column";

/** Converting the constant instead of the column lets SQLite use an index on the column. */
const isIndexedAsInteger = (column: Typed, constant: Typed): boolean =>
  isInteger(column.type) &&
  column.sql.kind === "column" &&
  constant.type === "numeric" &&
  !hasTrait(constant.sql, TRAIT.column);

/** A bound on integers that is equivalent to a `numeric` one: `i > 1.5` is `i > 1`. */
function asInteger({ sql: value }: Typed, operator: string, isRight: boolean): Sql {
  if (!/^[<>]=?$/.test(operator)) return call("_numeric_as_integer", value);
  const isFloor = (operator === ">" || operator === "<=") === isRight;
  return call("_numeric_as_integer", call(isFloor ? "_numeric_floor" : "_numeric_ceil", value));
}

/** An operand of a comparison in `type`. SQLite compares integers, and small ones with floats, itself. */
export function comparand(value: Typed, type: SqlType, context: CastContext): Sql {
  const isExact = isInteger(type) || (type === "float8" && value.type !== "int8");
  if (isInteger(value.type) && isExact) return value.sql;
  // The catalogs have identifiers in full, and a `name` that is compared with one is truncated.
  if (type === "name" && value.type === "name")
    return sql`iif(octet_length(${value.sql}) > ${NAME_BYTES_MAX}, _from_text(${value.sql}, 'name'), ${value.sql})`;
  return temporalComparand(value.sql, value.type, type) ?? sortable(cast(value, type, context));
}

/** Whether SQLite must compare values of the type by a key that `sortable` computes. */
export const hasSortKey = (type: SqlType): boolean =>
  type === "interval" || type === "jsonb" || type === "bpchar" || isArray(type);

/** Whether equal values of the type can differ in trailing spaces, which the collation RTRIM ignores. */
export const isPadded = (type: SqlType): boolean => type === "numeric" || type === "bpchar";

/** What SQLite orders, and tests for equality, as PostgreSQL does the value. */
export function sortable({ sql: value, type }: Typed): Sql {
  if (type === "numeric") return collated(value, "RTRIM");
  if (type === "bpchar") return unpadded(value);
  if (type === "jsonb") return call("_jsonb_key", value);
  if (isArray(type)) return call("_array_key", value, literal(elementOf(type)));
  return type === "interval" ? call("_interval_length", value) : value;
}

/** The collation for comparing `numeric` inside an expression must not apply to its result. */
export const withoutCollation = (value: Typed): Typed =>
  hasTrait(value.sql, TRAIT.collation) ? { ...value, sql: collated(value.sql, "BINARY") } : value;

export function checkSortable({ type }: Typed, position: number): void {
  if (!isUnordered(type)) return;
  const message = `could not identify an ordering operator for type ${typeInfo(type).displayName}`;
  throw new SqlError("42883", message, { position });
}

type Family = (
  left: Typed,
  right: Typed,
  context: CastContext,
  operator: string,
) => Typed | undefined;

const arithmetic: Family = (given, other, context, operator) => {
  if (isTemporal(given.type) || isTemporal(other.type))
    return temporalArithmetic(given, other, context, operator);
  const [left, right] = [decide(given, other.type, context), decide(other, given.type, context)];
  if (!isNumber(left.type) || !isNumber(right.type)) return undefined;
  return calculate(left, right, operator, context);
};

const minus: Family = (left, right, context, operator) => {
  if (left.type === "jsonb" && isArray(right.type))
    return ofJsonb("_json_without_keys", "text[]", "jsonb")(left, right, context, operator);
  if (left.type === "jsonb") {
    const key = isInteger(right.type) ? right : asText(right, context);
    if (!isInteger(key.type) && !isText(key.type)) return undefined;
    return { sql: sql`_json_without(${left.sql}, ${key.sql})`, type: "jsonb" };
  }
  return arithmetic(left, right, context, operator);
};

const joined: Family = (left, right, context) => {
  const type = commonType(left.type, right.type);
  if (type !== undefined && isArray(type)) {
    const [a, b] = [cast(left, type, context).sql, cast(right, type, context).sql];
    return { sql: call("_array_cat", a, b, literal(elementOf(type))), type };
  }
  if (type === "bytea") {
    const [a, b] = [decide(left, type, context).sql, decide(right, type, context).sql];
    return { sql: meteredConcatenation(sql`CAST(${a} || ${b} AS BLOB)`, context), type };
  }
  if (type === "jsonb") {
    const [a, b] = [decide(left, type, context).sql, decide(right, type, context).sql];
    return { sql: sql`_json_merged(${a}, ${b})`, type };
  }
  const [list, item] = isArray(left.type) ? [left, right] : [right, left];
  if (isArray(list.type)) {
    const element = commonType(elementOf(list.type), item.type) as BaseType | undefined;
    if (element === undefined) return undefined;
    const [array, value] = [cast(list, `${element}[]`, context), cast(item, element, context).sql];
    const result =
      list === left
        ? call("_array_append", array.sql, value, literal(element))
        : call("_array_prepend", value, array.sql, literal(element));
    return { sql: result, type: array.type };
  }
  const isTextual = isText(left.type) || isText(right.type);
  if (!isTextual && left.type !== "unknown" && right.type !== "unknown") return undefined;
  const [a, b] = [cast(left, "text", context).sql, cast(right, "text", context).sql];
  return { sql: meteredConcatenation(sql`(${a} || ${b})`, context), type: "text" };
};

const textMatch =
  (name: string, flags: string, isNot: boolean): Family =>
  (left, right, context) => {
    if (!isText(left.type) && left.type !== "unknown") return undefined;
    const [a, b] = [decide(left, "text", context).sql, asText(right, context).sql];
    const match =
      name === "matches" ? call("_matches", a, b, literal(flags)) : call(`_${name}`, a, b);
    return { sql: isNot ? sql`(NOT ${match})` : match, type: "bool" };
  };

const member =
  (name: string, type: SqlType): Family =>
  (left, right, context) => {
    if (left.type !== "jsonb" && left.type !== "json") return undefined;
    const key = isInteger(right.type) ? right : asText(right, context);
    if (!isInteger(key.type) && !isText(key.type)) return undefined;
    const result = call(`_${name}`, left.sql, key.sql, literal(left.type));
    return { sql: result, type: type === "json" ? left.type : type };
  };

const path =
  (name: string, type: SqlType): Family =>
  (left, right, context) => {
    if (left.type !== "jsonb" && left.type !== "json") return undefined;
    const keys = decide(right, "text[]", context);
    if (!isArray(keys.type) || !isText(elementOf(keys.type))) return undefined;
    const result = call(`_${name}`, left.sql, keys.sql, literal(left.type));
    return { sql: result, type: type === "json" ? left.type : type };
  };

const ofArrays =
  (name: string): Family =>
  (left, right, context) => {
    const type = commonType(left.type, right.type);
    if (type === undefined || !isArray(type)) return undefined;
    const [a, b] = [cast(left, type, context).sql, cast(right, type, context).sql];
    return { sql: call(name, a, b, literal(elementOf(type))), type: "bool" };
  };

/** An operator whose left operand is `jsonb`. */
const ofJsonb =
  (name: string, operand: SqlType, type: SqlType): Family =>
  (left, right, context) => {
    const isJsonb = left.type === "jsonb" || (left.type === "unknown" && right.type === "jsonb");
    const fits = right.type === "unknown" || commonType(right.type, operand) === operand;
    if (!isJsonb || !fits) return undefined;
    const [a, b] = [decide(left, "jsonb", context).sql, cast(right, operand, context).sql];
    return { sql: call(name, a, b), type };
  };

const contains: Family = (...operands) =>
  ofJsonb("_json_contains", "jsonb", "bool")(...operands) ??
  ofArrays("_array_contains")(...operands);

const FAMILIES: Readonly<Record<string, Family>> = {
  "+": arithmetic,
  "-": minus,
  "*": arithmetic,
  "/": arithmetic,
  "%": arithmetic,
  "^": raise,
  "||": joined,
  "~": textMatch("matches", "", false),
  "~*": textMatch("matches", "i", false),
  "!~": textMatch("matches", "", true),
  "!~*": textMatch("matches", "i", true),
  "~~": textMatch("like", "", false),
  "~~*": textMatch("ilike", "", false),
  "!~~": textMatch("like", "", true),
  "!~~*": textMatch("ilike", "", true),
  "->": member("json_member", "json"),
  "->>": member("json_member_text", "text"),
  "#>": path("json_path", "json"),
  "#>>": path("json_path_text", "text"),
  "@>": contains,
  "<@": (left, right, context, operator) => contains(right, left, context, operator),
  "&&": ofArrays("_arrays_overlap"),
  "?": ofJsonb("_json_has_key", "text", "bool"),
  "?|": ofJsonb("_json_has_any", "text[]", "bool"),
  "?&": ofJsonb("_json_has_all", "text[]", "bool"),
  "#-": ofJsonb("_json_without_path", "text[]", "jsonb"),
  "&": bitwise,
  "|": bitwise,
  "#": bitwise,
  "<<": bitwise,
  ">>": bitwise,
};
