/** Functions that no signature can describe: they are variadic or have their own typing rules. */
import { SqlError, unsupported } from "../errors.ts";
import { isArray, isInteger, isNumber, isText, typeInfo } from "../types/types.ts";
import { asText, type CastContext, cast, decide, type SpecialForm } from "./casts.ts";
import { JSON_FORMS } from "./json-constructors.ts";
import { meteredOperand } from "./metering.ts";
import { checkSortable, comparable, comparisonType, sortable } from "./operators.ts";
import { call, chain, hasTrait, isSameSql, list, literal, type Sql, sql, TRAIT } from "./tree.ts";
import type { Typed } from "./typed.ts";
import { unified } from "./unify.ts";

/** GREATEST and LEAST ignore NULL. */
const extreme =
  (pick: "min" | "max"): SpecialForm =>
  ({ given, context, position }) => {
    const [type, values] = unified(given, pick === "max" ? "GREATEST" : "LEAST", context, position);
    const rows = list(
      values.map((value) => sql`SELECT ${value} AS c1`),
      " UNION ALL ",
    );
    const value = { sql: sql`c1`, type };
    checkSortable(value, position);
    const best = sql`SELECT c1, ${call(pick, sortable(value))} FROM (${rows})`;
    return { sql: sql`(SELECT c1 FROM (${best}))`, type };
  };

/** The output form of each value, which for `boolean` and `char(n)` differs from its cast to text. */
const outputTexts = (given: readonly Typed[], context: CastContext): readonly Sql[] =>
  given.map((one) => {
    const value = decide(one, "text", context);
    if (value.type === "bool") return sql`CASE ${value.sql} WHEN 1 THEN 't' WHEN 0 THEN 'f' END`;
    return value.type === "bpchar" ? value.sql : cast(value, "text", context).sql;
  });

const nullIf: SpecialForm = ({ given, context, position }) => {
  const [first, second] = given;
  if (first === undefined || second === undefined || given.length > 2)
    throw new SqlError("42601", "NULLIF takes two arguments", { position });
  const own = decide(first, second.type, context);
  // Integers of different sizes, and the two float types, have operators between them.
  const compared = comparisonType(own.type, second.type) ?? own.type;
  const isPromoted = isNumber(compared) && !isInteger(compared) && own.type !== "float4";
  const isTrimmed = own.type === "bpchar" && compared === "text";
  const value = isPromoted || isTrimmed ? cast(own, compared, context) : own;
  const type = value.type === "varchar" ? "text" : value.type;
  const [a, b] = comparable("=", value, second, context, position);
  if (isSameSql(a, value.sql) || value.type === "numeric")
    return { sql: call("nullif", a, b), type };
  return { sql: sql`iif(${a} = ${b}, NULL, ${value.sql})`, type };
};

function checkSeparator(name: string, value: Typed | undefined, position: number): void {
  if (value === undefined || value.type === "unknown" || isText(value.type)) return;
  const message = `function ${name} does not exist for a separator of type ${typeInfo(value.type).displayName}`;
  throw new SqlError("42883", message, { position, hint: "cast it to text" });
}

const FORMS: Readonly<Record<string, SpecialForm>> = {
  ...JSON_FORMS,
  coalesce: ({ given, context, position }) => {
    const [type, values] = unified(given, "COALESCE", context, position);
    if (values.some((value) => hasTrait(value, TRAIT.set)))
      throw unsupported("A set-returning function in COALESCE", position);
    return { sql: values.length === 1 ? (values[0] as Sql) : call("coalesce", ...values), type };
  },
  nullif: nullIf,
  greatest: extreme("max"),
  least: extreme("min"),
  concat: ({ given, context }) => {
    const texts = outputTexts(given, context).map(
      (text) => sql`coalesce(${meteredOperand(text, context)}, '')`,
    );
    return { sql: chain("||", texts), type: "text" };
  },
  concat_ws: ({ given, context, position }) => {
    checkSeparator("concat_ws", given[0], position);
    const values = given.map((one, at) => (at === 0 ? asText(one, context) : one));
    const texts = outputTexts(values, context).map((text) => meteredOperand(text, context));
    return { sql: call("concat_ws", ...texts), type: "text" };
  },
  array_to_string: ({ given, context, position }) => {
    const [array, separator, nullText] = given;
    if (array === undefined || separator === undefined || given.length > 3 || !isArray(array.type))
      throw unsupported("array_to_string of such arguments", position);
    for (const one of [separator, nullText]) checkSeparator("array_to_string", one, position);
    const text = cast(separator, "text", context).sql;
    // The string for NULL elements may itself be NULL, so it is passed in a JSON array.
    const boxed =
      nullText === undefined ? [] : [call("json_array", cast(nullText, "text", context).sql)];
    return {
      sql: call("_items_text", array.sql, literal(array.type), text, ...boxed),
      type: "text",
    };
  },
  format: ({ given: [pattern, ...given], context, position }) => {
    if (pattern === undefined) throw new SqlError("42883", "format takes a text", { position });
    const values = call("json_array", ...outputTexts(given, context));
    return { sql: call("_format", cast(pattern, "text", context).sql, values), type: "text" };
  },
};

export const specialForm = (name: string): SpecialForm | undefined =>
  Object.hasOwn(FORMS, name) ? FORMS[name] : undefined;
