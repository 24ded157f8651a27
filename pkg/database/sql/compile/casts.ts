import { SqlError, unsupported } from "../errors.ts";
import { castNumber } from "../functions/casts.ts";
import type { TypeRef } from "../parser/ast.ts";
import { isRelative } from "../temporal/keywords.ts";
import { checkNumericModifiers } from "../types/modifiers.ts";
import { parseNumeric } from "../types/numeric.ts";
import type { TextContext } from "../types/text.ts";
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
} from "../types/types.ts";
import { literalValue } from "./literals.ts";
import { missingCast, missingType } from "./missing.ts";
import { padded, unpadded } from "./padding.ts";
import { temporalCast } from "./temporal-casts.ts";
import { call, infix, literal, NULL, type Sql, sql } from "./tree.ts";
import type { Column, Typed } from "./typed.ts";

/** @throws SqlError `42704` for a type that is not here */
export function typeOf({ name, isArray: isList, position }: TypeRef): SqlType {
  const isListName = name.startsWith("_");
  const type = typeNamed(isListName ? name.slice(1) : name);
  if (type === undefined) throw missingType(name, position);
  return isList || isListName ? `${type}[]` : type;
}

/** @throws SqlError `0A000` if the name is that of a table, whose rows are a type in PostgreSQL */
export function rejectRowType({ name, position }: TypeRef, { text }: CastContext): void {
  if (typeNamed(name.replace(/^_/, "")) !== undefined) return;
  try {
    text.oidOf("regclass", `"${name.replaceAll('"', '""')}"`);
  } catch (error) {
    if (error instanceof SqlError) return;
    throw error;
  }
  throw unsupported(`The row type of ${name}`, position);
}

/** A numeric constant has the narrowest of `integer`, `bigint` and `numeric` that holds it. */
export function numberLiteral(text: string): Typed {
  if (/^-?\d+$/.test(text)) {
    const value = BigInt(text);
    if (BigInt.asIntN(32, value) === value) return { sql: literal(value), type: "int4" };
    if (BigInt.asIntN(64, value) === value) return { sql: literal(value), type: "int8" };
  }
  return { sql: literal(parseNumeric(text)), type: "numeric" };
}

export interface CastContext {
  readonly text: TextContext;
  /** Decides what a parameter is, the first time that it is asked. @returns its type */
  parameter(index: number, type: SqlType): SqlType;
  /** Called if a `*` includes a column that a stored view would name differently. */
  readonly onUnstorableName?: () => void;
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
    return { sql: call("_from_text", value.sql, literal(wanted)), type: wanted };
  if (value.text === null) return { sql: NULL, type: wanted };
  if (categoryOf(elementOf(wanted)) === "D" && isRelative(value.text)) {
    if (value.stored) context.text.observeStoredLiteral?.(value.stored, value.text, wanted);
    return { sql: call("_from_text", value.sql, literal(wanted)), type: wanted };
  }
  return { sql: literal(literalValue(value.text, value, wanted, context.text)), type: wanted };
}

/** @throws SqlError `42846` for what no cast leads to */
export function cast(given: Typed, type: SqlType, context: CastContext): Typed {
  const value = decide(given, type, context);
  if (value.type === type) return value;
  const converted = castSql(value, type);
  if (converted !== undefined) return { sql: converted, type };
  throw missingCast(value.type, type);
}

/** The implicit cast of a string to `text`. Any other value is unchanged. */
export const asText = (value: Typed, context: CastContext): Typed =>
  isText(value.type) ? cast(value, "text", context) : decide(value, "text", context);

/** Casts that nobody has to ask for when a column is written; a text becomes nothing else by itself. */
export function assign(given: Typed, column: Column, context: CastContext): Typed {
  const value = decide(given, column.type, context);
  const [from, to] = [value.type, column.type];
  if (from === to) return value;
  const [a, b] = isArray(from) && isArray(to) ? [elementOf(from), elementOf(to)] : [from, to];
  const needsCast = isText(a) || isExplicit(a) !== isExplicit(b);
  const converted = needsCast && !isText(b) ? undefined : castSql(value, to);
  if (converted !== undefined) return { sql: converted, type: to };
  throw new AssignmentMismatch(column.name, typeInfo(to).displayName, typeInfo(from).displayName);
}

export class AssignmentMismatch extends SqlError {
  readonly column: string;
  readonly columnType: string;

  constructor(column: string, columnType: string, found: string) {
    const message = `column "${column}" is of type ${columnType} but expression is of type ${found}`;
    super("42804", message, { hint: "You will need to rewrite or cast the expression." });
    this.column = column;
    this.columnType = columnType;
  }
}

/** What becomes another type only when it is told to. */
const isExplicit = (type: SqlType) => type === "bool" || type === "json" || type === "jsonb";

function castSql(given: Typed, to: SqlType): Sql | undefined {
  const { sql: value, type: from } = given;
  // In PostgreSQL these convert a character and its code.
  if ([from, to].includes("char") && [from, to].includes("int4")) return undefined;
  if (to === "name" || to === "char")
    return call("_from_text", castSql(given, "text") as Sql, literal(to));
  if (from === "bpchar" && isText(to)) return unpadded(value);
  if (isText(to)) return isText(from) ? value : call("_cast_text", value, literal(from));
  if (isText(from)) return call("_from_text", value, literal(to));
  if (isArray(from) || isArray(to)) return arraySql(value, from, to);
  if (isOid(to)) return isInteger(from) ? oidSql(value, from) : undefined;
  if (isNumber(to)) return foldedNumber(given, to) ?? numberSql(value, from, to);
  if (to === "bool") return isInteger(from) ? infix(value, "<>", 0) : jsonSql(value, from, to);
  if (to === "json" && from === "jsonb") return call("_cast_text", value, literal("jsonb"));
  if (to === "jsonb" && from === "json") return call("_from_text", value, literal("jsonb"));
  return temporalCast(value, from, to);
}

const oidSql = (value: Sql, from: SqlType): Sql =>
  isOid(from) ? value : call("_oid_of_integer", value, literal(from));

function arraySql(value: Sql, from: SqlType, to: SqlType): Sql | undefined {
  // `int2vector` is an array whose text has no braces.
  if (from === "int2vector" || from === "oidvector") return call("_vector_items", value);
  if (!isArray(from) || !isArray(to)) return undefined;
  const [a, b] = [elementOf(from), elementOf(to)];
  const element = castSql({ sql: NULL, type: a }, b);
  if (element === undefined) return undefined;
  if (element === NULL) return value;
  return call("_cast_array", value, literal(a), literal(b));
}

function numberSql(value: Sql, from: SqlType, to: SqlType): Sql | undefined {
  if (from === "jsonb") return jsonSql(value, from, to);
  if (from === "bool") return to === "int4" ? value : undefined;
  if (!isNumber(from) && !isOid(from)) return undefined;
  const isWidening = isInteger(from) && (to === "int8" || (from === "int2" && to === "int4"));
  if (isWidening || (from === "float4" && to === "float8")) return value;
  return call("_cast_number", value, literal(from), literal(to));
}

/** Casts a constant number at compile time. One that is out of range fails only if it is evaluated. */
function foldedNumber({ sql: value, type: from }: Typed, to: SqlType): Sql | undefined {
  if (value.kind !== "literal" || value.value === null || !isNumber(from) || isInteger(to)) return;
  try {
    return literal(castNumber(value.value, from, to));
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

const jsonSql = (value: Sql, from: SqlType, to: SqlType) =>
  from === "jsonb" ? call("_from_json", value, literal(to)) : undefined;

/** What a cast does beside: `varchar(3)` cuts, `numeric(10, 2)` rounds. */
export function shorten(value: Typed, { modifiers, position }: TypeRef): Typed {
  const [first, second] = modifiers;
  if (first === undefined) {
    const { modifiers: _, ...plain } = value;
    return plain;
  }
  if (value.type === "bpchar")
    return {
      ...value,
      modifiers,
      sql: padded(unpadded(call("substr", value.sql, 1, first)), first),
    };
  if (value.type === "varchar")
    return { ...value, modifiers, sql: sql`substr(${value.sql}, 1, ${first})` };
  if (value.type === "numeric") {
    checkNumericModifiers(modifiers);
    return { ...value, modifiers, sql: call("_numeric_fit", value.sql, first, second ?? 0) };
  }
  if (/^time(stamp(tz)?)?$/.test(value.type)) {
    const rounded = call(
      value.type === "time" ? "_round_time" : "_round_timestamp",
      value.sql,
      first,
    );
    return { ...value, sql: rounded };
  }
  throw unsupported(`A length of the type ${typeInfo(value.type).displayName}`, position);
}

/** Compiles a call of a function that is variadic or has its own typing rules. */
export type SpecialForm = (call: {
  readonly given: readonly Typed[];
  readonly context: CastContext;
  readonly position: number;
}) => Typed;
