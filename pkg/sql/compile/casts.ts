import { SqlError, unsupported } from "../errors.js";
import type { TypeRef } from "../parser/ast.js";
import type { Cell } from "../types/arrays.js";
import { fromText, type TextContext } from "../types/text.js";
import {
  categoryOf,
  elementOf,
  isArray,
  isInteger,
  isNumber,
  isOid,
  isText,
  type SqlType,
  typeInfo,
  typeNamed,
} from "../types/types.js";
import { type Column, quoteText, scaleOf, type Typed } from "./typed.js";

/** @throws SqlError `42704` for a type that is not here */
export function typeOf({ name, isArray: isList, position }: TypeRef): SqlType {
  const isListName = name.startsWith("_");
  const type = typeNamed(isListName ? name.slice(1) : name);
  if (type === undefined) {
    if (NOT_HERE.has(name)) throw unsupported(`The type ${name}`, position);
    throw new SqlError("42704", `type "${name}" does not exist`, { position });
  }
  return isList || isListName ? `${type}[]` : type;
}

const NOT_HERE = new Set(
  `timetz money inet cidr macaddr bit varbit xml point line lseg box path polygon circle tsvector
   tsquery int4range int8range numrange tsrange tstzrange daterange serial bigserial hstore xid`.split(
    /\s+/,
  ),
);

export function literalOf(cell: Cell): string {
  if (cell === null) return "NULL";
  if (typeof cell === "string") return quoteText(cell);
  if (typeof cell === "bigint") return String(cell);
  if (typeof cell !== "number") return `x'${Buffer.from(cell).toString("hex")}'`;
  if (!Number.isFinite(cell)) return cell > 0 ? "9e999" : "-9e999";
  return Number.isInteger(cell) && !String(cell).includes("e") ? `${cell}.0` : String(cell);
}

/** Texts that mean another day tomorrow. */
const IS_RELATIVE = /^\s*(now|today|tomorrow|yesterday)\s*$/i;

export interface CastContext {
  readonly text: TextContext;
  /** Decides what a parameter is, the first time that it is asked. @returns its type */
  parameter(index: number, type: SqlType): SqlType;
}

/** Gives what is `unknown` its type, and leaves all else as it is. */
export function decide(value: Typed, type: SqlType, context: CastContext): Typed {
  if (value.type !== "unknown") return value;
  const wanted = type === "unknown" ? "text" : type;
  if (value.parameter !== undefined) {
    const decided = context.parameter(value.parameter, wanted);
    return { sql: value.sql, type: decided };
  }
  if (value.text === undefined)
    return { sql: `_from_text(${value.sql}, ${quoteText(wanted)})`, type: wanted };
  if (value.text === null) return { sql: "NULL", type: wanted };
  if (IS_RELATIVE.test(value.text) && categoryOf(wanted) === "D")
    return { sql: `_from_text(${value.sql}, ${quoteText(wanted)})`, type: wanted };
  return { sql: literalOf(fromText(value.text, wanted, context.text)), type: wanted };
}

/** @throws SqlError `42846` for what no cast leads to */
export function cast(given: Typed, type: SqlType, context: CastContext): Typed {
  const value = decide(given, type, context);
  if (value.type === type) return value;
  const sql = castSql(value, type);
  if (sql !== undefined) return { sql, type };
  const [from, to] = [typeInfo(value.type).displayName, typeInfo(type).displayName];
  throw new SqlError("42846", `cannot cast type ${from} to ${to}`);
}

/** Casts that nobody has to ask for when a column is written; a text becomes nothing else by itself. */
export function assign(given: Typed, column: Column, context: CastContext): Typed {
  const value = decide(given, column.type, context);
  const [from, to] = [value.type, column.type];
  if (from === to) return value;
  const needsCast = isText(from) || isExplicit(from) !== isExplicit(to);
  const sql = needsCast && !isText(to) ? undefined : castSql(value, to);
  if (sql !== undefined) return { sql, type: to };
  const [wanted, found] = [typeInfo(to).displayName, typeInfo(from).displayName];
  const message = `column "${column.name}" is of type ${wanted} but expression is of type ${found}`;
  const hint = "You will need to rewrite or cast the expression.";
  throw new SqlError("42804", message, { hint });
}

/** What becomes another type only when it is told to. */
const isExplicit = (type: SqlType) => type === "bool" || type === "json" || type === "jsonb";

function castSql({ sql, type: from }: Typed, to: SqlType): string | undefined {
  if (isText(to)) return isText(from) ? sql : `_cast_text(${sql}, ${quoteText(from)})`;
  if (isText(from)) return `_from_text(${sql}, ${quoteText(to)})`;
  if (isArray(from) || isArray(to)) return arraySql(sql, from, to);
  if (isOid(to)) return isInteger(from) ? sql : undefined;
  if (isNumber(to)) return numberSql(sql, from, to);
  if (to === "bool") return isInteger(from) ? `(${sql} <> 0)` : jsonSql(sql, from, to);
  if (to === "json" && from === "jsonb") return `_cast_text(${sql}, 'jsonb')`;
  if (to === "jsonb" && from === "json") return `_from_text(${sql}, 'jsonb')`;
  return momentSql(sql, from, to);
}

function arraySql(sql: string, from: SqlType, to: SqlType): string | undefined {
  const [a, b] = [elementOf(from), elementOf(to)];
  const isSame = (isText(a) && isText(b)) || (isInteger(a) && isInteger(b));
  if (isArray(from) && isArray(to) && isSame) return sql;
  // `int2vector` is an array whose text has no braces.
  if (from === "int2vector" || from === "oidvector") return `_vector_items(${sql})`;
  return undefined;
}

function numberSql(sql: string, from: SqlType, to: SqlType): string | undefined {
  if (from === "jsonb") return jsonSql(sql, from, to);
  if (from === "bool") return to === "int4" ? sql : undefined;
  if (!isNumber(from) && !isOid(from)) return undefined;
  if (to === "numeric") return sql;
  if (to === "float8") return `CAST(${sql} AS REAL)`;
  if (to === "float4") return `_real(${sql})`;
  const isWidening = isInteger(from) && (to === "int8" || (from === "int2" && to === "int4"));
  return isWidening ? sql : `_integer(${sql}, ${quoteText(to)}, ${from === "numeric" ? 1 : 0})`;
}

const jsonSql = (sql: string, from: SqlType, to: SqlType) =>
  from === "jsonb" ? `_from_json(${sql}, ${quoteText(to)})` : undefined;

function momentSql(sql: string, from: SqlType, to: SqlType): string | undefined {
  const day = "86400000000";
  if (from === "date") return to.startsWith("timestamp") ? `(${sql} * ${day})` : undefined;
  if (from === "timestamp" || from === "timestamptz") {
    if (to === "timestamp" || to === "timestamptz") return sql;
    if (to === "date") return `_days(${sql})`;
    if (to === "time") return `_time_of_day(${sql})`;
  }
  if (from === "time" && to === "interval") return `('0 0 ' || ${sql})`;
  if (from === "interval" && to === "time") return `_interval_clock(${sql})`;
  return undefined;
}

/** What a cast does beside: `varchar(3)` cuts, `numeric(10, 2)` rounds. */
export function shorten(value: Typed, { modifiers, position }: TypeRef): Typed {
  const [first, second] = modifiers;
  if (first === undefined) {
    const { modifiers: _, ...plain } = value;
    return { ...plain, scale: scaleOf(value) };
  }
  if (value.type === "varchar" || value.type === "bpchar")
    return { ...value, modifiers, sql: `substr(${value.sql}, 1, ${first})` };
  if (value.type === "numeric")
    return { ...value, modifiers, sql: `_round_to(${value.sql}, ${second ?? 0})` };
  if (value.type.startsWith("time") && first <= 6) {
    const unit = 10 ** (6 - first);
    return { ...value, sql: `((${value.sql} + ${Math.floor(unit / 2)}) / ${unit} * ${unit})` };
  }
  throw unsupported(`A length of the type ${typeInfo(value.type).displayName}`, position);
}

/**
 * How far a value is from what a function or operator takes; undefined: too far. What is undecided
 * is rather a text than anything else.
 */
export function distance(from: SqlType, to: SqlType): number | undefined {
  if (from === to) return 0;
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

const WIDTH: Readonly<Partial<Record<SqlType, number>>> = {
  int2: 0,
  int4: 1,
  int8: 2,
  float8: 3,
  numeric: 4,
  float4: 5,
};

function numberDistance(from: SqlType, to: SqlType): number | undefined {
  const order = ["int2", "int4", "int8", "numeric", "float4", "float8"];
  if (order.indexOf(from) > order.indexOf(to)) return undefined;
  return Math.abs((WIDTH[to] ?? 0) - (WIDTH[from] ?? 0));
}
