import { DEFAULT_STYLE } from "../settings/text-style.ts";
import { type Cell, fromText, type TextContext } from "../types/text.ts";
import type { SqlType } from "../types/types.ts";
import type { Typed } from "./typed.ts";

/** The context in which the literals of stored expressions are read, whatever the session has set. */
export const withDefaultStyle = (context: TextContext): TextContext =>
  Object.create(context, { style: { value: DEFAULT_STYLE } });

/** Converts a string literal to a value of the type that its place requires. */
export function literalValue(
  text: string,
  { stored }: Typed,
  type: SqlType,
  context: TextContext,
): Exclude<Cell, null> {
  const isNew = stored === undefined || context.observeStoredLiteral?.(stored, text, type);
  return fromText(text, type, isNew ? context : withDefaultStyle(context));
}
