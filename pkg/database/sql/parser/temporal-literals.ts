import { SqlError, syntaxError } from "../errors.ts";
import type { IntervalFields } from "../temporal/interval-input.ts";
import type { Expression } from "./ast.ts";
import type { TokenCursor } from "./token-cursor.ts";

type Field = IntervalFields["first"];

/** The fields that may follow each first field after `TO`. */
const LAST_FIELDS: Readonly<Partial<Record<Field, readonly Field[]>>> = {
  year: ["month"],
  month: [],
  day: ["hour", "minute", "second"],
  hour: ["minute", "second"],
  minute: ["second"],
  second: [],
};

/** Whether a typed literal such as `TIMESTAMP(3) WITH TIME ZONE '…'` begins here. */
export function hasPrecisionBeforeString(cursor: TokenCursor): boolean {
  if (!/^(time|timestamp|timestamptz|interval|char|character|varchar)$/.test(cursor.token.text))
    return false;
  if (!cursor.isSymbol("(", 1) || cursor.peek(2).kind !== "number" || !cursor.isSymbol(")", 3))
    return false;
  const { kind, text } = cursor.peek(4);
  return kind === "text" || (kind === "word" && /^with(out)?$/.test(text));
}

function precisionOf(cursor: TokenCursor): number | undefined {
  if (!cursor.isSymbol("(")) return undefined;
  return cursor.inParentheses(() => {
    if (cursor.token.kind !== "number" || !/^\d+$/.test(cursor.token.text))
      throw cursor.unexpected();
    return Math.min(Number(cursor.next().text), 6);
  });
}

/** Parses what follows `INTERVAL` in `INTERVAL(3) '…'` or `INTERVAL '…' DAY TO SECOND(3)`. */
export function parseIntervalLiteral(cursor: TokenCursor): {
  readonly text: string;
  readonly fields?: IntervalFields;
} {
  const leading = precisionOf(cursor);
  if (cursor.token.kind !== "text") throw cursor.unexpected();
  const { text } = cursor.next();
  if (leading !== undefined)
    return { text, fields: { first: "year", last: "second", precision: leading } };
  const first = cursor.takeOneOf(...Object.keys(LAST_FIELDS)) as Field | undefined;
  if (first === undefined) return { text };
  const last = LAST_FIELDS[first]?.find((field) => cursor.takeWord("to", field)) ?? first;
  const precision = (last === "second" ? precisionOf(cursor) : undefined) ?? 6;
  return { text, fields: { first, last, precision } };
}

const INTERVAL_PARAMETERS = ["years", "months", "weeks", "days", "hours", "mins", "secs"];

/** Parses the arguments of `make_interval`, which are usually named, into their positions. */
export function parseIntervalArguments(
  cursor: TokenCursor,
  expression: () => Expression,
): readonly Expression[] {
  const values: Expression[] = [];
  const { position } = cursor.token;
  let hasNames = false;
  const argument = (): void => {
    const isNamed = cursor.isSymbol("=>", 1) || cursor.isSymbol(":=", 1);
    if (hasNames && !isNamed)
      throw syntaxError("positional argument cannot follow named argument", cursor.token.position);
    hasNames = isNamed;
    const name = isNamed ? cursor.label().text : undefined;
    if (isNamed) cursor.next();
    const at = name === undefined ? values.length : INTERVAL_PARAMETERS.indexOf(name);
    if (at < 0)
      throw new SqlError("42883", `make_interval has no parameter "${name}"`, { position });
    if (values[at] !== undefined)
      throw syntaxError(`argument name "${name}" used more than once`, position);
    values[at] = expression();
  };
  if (!cursor.isSymbol(")")) cursor.list(argument);
  return Array.from(values, (value) => value ?? { kind: "number", value: "0", position });
}
