import type { JsonValue } from "../../../../base/index.ts";
import type { QueryResult } from "../../../session/index.ts";
import type { HttpContext } from "../database-context.ts";
import { allRows } from "../statements.ts";
import { toPlainText } from "./plain-json.ts";
import { summaryFields } from "./summary.ts";
import { toTyped } from "./typed-json.ts";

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
