import type { JsonValue } from "../../../../base/index.js";
import type { QueryResult } from "../../../session/index.js";
import type { HttpContext } from "../database-context.js";
import { allRows } from "../statements.js";
import { toPlainText } from "./plain-json.js";
import { summaryFields } from "./summary.js";
import { toTyped } from "./typed-json.js";

/** The members of a response. `data` is already serialized. */
export type Body = { readonly data?: string } & Readonly<Record<string, unknown>>;

export interface ResultShape {
  readonly isTyped: boolean;
  readonly includeCounters: boolean;
}

/** The row format that `dataOf` expects. */
export const ROWS = { kind: "json", jsonFormat: "exact" } as const;

export async function dataOf(
  context: HttpContext,
  { isTyped, includeCounters }: ResultShape,
  result: QueryResult,
): Promise<Body> {
  const { rows, summary } = await allRows(result, context);
  const values = rows.map((text) => {
    const row = JSON.parse(text) as JsonValue[];
    return isTyped ? JSON.stringify(row.map(toTyped)) : toPlainText(row);
  });
  return {
    data: `{"fields":${JSON.stringify(result.columns)},"values":[${values.join(",")}]}`,
    ...summaryFields(summary, includeCounters),
  };
}
