/** Decodes Hrana's JSON. Unknown fields are ignored, as the specification requires. */

import { HTTP_LIMITS } from "../admin/http/limits.ts";
import { invalid } from "../sqlite/errors.ts";
import type { SqlValue } from "../sqlite/values.ts";

export type Fields = Readonly<Record<string, unknown>>;
/** A number is an `sql_id` that is not stored, which fails only its own statement. */
export type SqlText = string | number;
export type SqlLookup = (id: number) => string | undefined;

export interface Statement {
  readonly sql: SqlText;
  readonly args: readonly SqlValue[];
  readonly namedArgs: readonly (readonly [name: string, value: SqlValue])[];
  readonly wantsRows: boolean;
}

export type Condition =
  | { readonly type: "ok" | "error"; readonly step: number }
  | { readonly type: "not"; readonly operand: Condition }
  | { readonly type: "and" | "or"; readonly operands: readonly Condition[] }
  | { readonly type: "is_autocommit" };

export interface Step {
  readonly condition: Condition | undefined;
  readonly statement: Statement;
}

/** The requests that HTTP and WebSocket have in common, and that run on a stream. */
export type StreamRequest =
  | { readonly type: "execute"; readonly statement: Statement }
  | { readonly type: "batch"; readonly steps: readonly Step[] }
  | { readonly type: "sequence" | "describe"; readonly sql: SqlText }
  | { readonly type: "get_autocommit" };

const UTF8 = new TextDecoder("utf-8", { fatal: true });

export const isAbsent = (value: unknown): boolean => value === undefined || value === null;

function malformed(field: string, expected: string): never {
  throw invalid(`${field} must be ${expected}; the request was not executed`);
}

export function parseMessage(bytes: Uint8Array): Fields {
  try {
    return asFields(JSON.parse(UTF8.decode(bytes)), "the message");
  } catch {
    return malformed("the message", "a JSON object in UTF-8");
  }
}

export function asFields(value: unknown, field: string): Fields {
  const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
  return isObject ? (value as Fields) : malformed(field, "an object");
}

export function asList(value: unknown, field: string): Fields[] {
  if (!Array.isArray(value)) return malformed(field, "an array");
  return value.map((item) => asFields(item, `an item of ${field}`));
}

export function asString(value: unknown, field: string): string {
  return typeof value === "string" ? value : malformed(field, "a string");
}

export function asInteger(value: unknown, field: string): number {
  return Number.isSafeInteger(value) ? (value as number) : malformed(field, "an integer");
}

export function decodeRequest(request: Fields, lookup: SqlLookup): StreamRequest {
  const { type } = request;
  if (type === "execute") return { type, statement: decodeStatement(request.stmt, lookup) };
  if (type === "batch") return { type, steps: decodeBatch(request.batch, lookup) };
  if (type === "sequence" || type === "describe") return { type, sql: decodeSql(request, lookup) };
  return type === "get_autocommit" ? { type } : malformed("type", "a request type of Hrana 3");
}

export function decodeBatch(batch: unknown, lookup: SqlLookup): Step[] {
  return asList(asFields(batch, "batch").steps, "steps").map(({ condition, stmt }, at) => ({
    condition: isAbsent(condition) ? undefined : decodeCondition(condition, at, 0),
    statement: decodeStatement(stmt, lookup),
  }));
}

function decodeCondition(given: unknown, at: number, depth: number): Condition {
  const { jsonDepthMax } = HTTP_LIMITS;
  if (depth > jsonDepthMax) malformed("condition", `at most ${jsonDepthMax} levels deep`);
  const { type, step, cond, conds } = asFields(given, "condition");
  const nested = (operand: unknown): Condition => decodeCondition(operand, at, depth + 1);
  if (type === "is_autocommit") return { type };
  if (type === "not") return { type, operand: nested(cond) };
  if (type === "and" || type === "or")
    return { type, operands: asList(conds, "conds").map(nested) };
  if (type !== "ok" && type !== "error")
    return malformed("the type of a condition", "ok, error, not, and, or or is_autocommit");
  const index = asInteger(step, "step");
  return index >= 0 && index < at ? { type, step: index } : malformed("step", "an earlier step");
}

function decodeSql({ sql, sql_id }: Fields, lookup: SqlLookup): SqlText {
  if (isAbsent(sql) === isAbsent(sql_id)) malformed("exactly one of sql and sql_id", "given");
  if (isAbsent(sql_id)) return asString(sql, "sql");
  const id = asInteger(sql_id, "sql_id");
  return lookup(id) ?? id;
}

function decodeStatement(given: unknown, lookup: SqlLookup): Statement {
  const fields = asFields(given, "stmt");
  const wantsRows = fields.want_rows ?? true;
  return {
    sql: decodeSql(fields, lookup),
    args: asList(fields.args ?? [], "args").map(decodeValue),
    namedArgs: asList(fields.named_args ?? [], "named_args").map(({ name, value }) => [
      asString(name, "name"),
      decodeValue(asFields(value, "value")),
    ]),
    wantsRows: typeof wantsRows === "boolean" ? wantsRows : malformed("want_rows", "a boolean"),
  };
}

function decodeValue({ type, value, base64 }: Fields): SqlValue {
  if (type === "null") return null;
  if (type === "text") return asString(value, "a text value");
  if (type === "float") return typeof value === "number" ? value : malformed("a float", "a number");
  if (type === "integer") return decodeInteger(value);
  if (type !== "blob")
    return malformed("the type of a value", "null, integer, float, text or blob");
  const text = asString(base64, "base64").replace(/==?$/, "");
  // `Buffer.from` would skip what it cannot decode.
  if (/[^\w+/-]/.test(text) || text.length % 4 === 1) malformed("base64", "in Base64");
  return Buffer.from(text, "base64");
}

function decodeInteger(value: unknown): bigint {
  if (Number.isSafeInteger(value)) return BigInt(value as number);
  const integer = typeof value === "string" && /^[+-]?\d{1,32}$/.test(value) ? BigInt(value) : null;
  if (integer !== null && BigInt.asIntN(64, integer) === integer) return integer;
  return malformed("an integer", "a decimal string within 64 bits");
}
