import pg from "pg";
import type { Generated } from "./statements.ts";

type Row = readonly (string | null)[];

export type Outcome =
  | { readonly code: string; readonly message: string }
  | { readonly types: readonly number[]; readonly rows: readonly Row[] };

/**
 * `answered` and `unsupported` apply to statements for which PostgreSQL returns rows. `listed` is a
 * difference that the SQL guide lists.
 */
export type Verdict = "answered" | "unsupported" | "rejected" | "listed" | "different";

const NUMBERS = "(smallint|integer|bigint|numeric|real|double precision)\\[\\]";

/**
 * The row "also accepted" of the differences in the SQL guide, as PostgreSQL's message and the text
 * of the statement. Version 0.2.0 accepted these statements.
 */
const ALSO_ACCEPTED: readonly (readonly [message: RegExp, text?: RegExp])[] = [
  [/^cannot cast type (small|big)int to boolean$/],
  [/^function to_hex\(smallint\) is not unique$/],
  [new RegExp(`^operator does not exist: ${NUMBERS} ([<=>]+|&&|@>|<@) ${NUMBERS}$`)],
  [/^operator does not exist: [\w ]+ \S+ [\w ]+\[\]$/, /(ANY|ALL) \(\(\(SELECT /],
];

const isAlsoAccepted = (text: string, message: string): boolean =>
  ALSO_ACCEPTED.some(
    ([ofMessage, ofText]) => ofMessage.test(message) && ofText?.test(text) !== false,
  );

/**
 * The row "unspecified order": PostgreSQL's planner replaced the whole result with NULL, because
 * one operand is a NULL constant, and never evaluated the operand that failed here.
 */
export async function isFoldedAway(
  postgres: pg.Client,
  text: string,
  ours: Outcome,
): Promise<boolean> {
  if (!("code" in ours) || !ours.code.startsWith("22")) return false;
  const plan = await outcomeOf(postgres, `EXPLAIN (VERBOSE, COSTS OFF) ${text}`);
  return "rows" in plan && /^Result\n +Output: NULL::[\w [\]]+$/.test(plan.rows.join("\n"));
}

const AS_TEXT = { getTypeParser: () => (text: string) => text };

export async function outcomeOf(client: pg.Client, text: string): Promise<Outcome> {
  try {
    const { fields, rows } = await client.query({ text, rowMode: "array", types: AS_TEXT });
    return { types: fields.map(({ dataTypeID }) => dataTypeID), rows };
  } catch (error) {
    if (!(error instanceof pg.DatabaseError))
      throw new Error(`no answer: ${text}`, { cause: error });
    return { code: error.code ?? "", message: error.message };
  }
}

const [FLOAT4, FLOAT8, INTERVAL, NUMERIC_ARRAY, NUMERIC, JSONB] = [
  700, 701, 1186, 1231, 1700, 3802,
];
const DAYS: Readonly<Record<string, number>> = { year: 360, mon: 30, day: 1 };

function secondsOf(interval: string): string {
  const [, sign, hours = 0, minutes = 0, seconds = 0] =
    /(-?)(\d+):(\d+):([\d.]+)/.exec(interval) ?? [];
  let total = (sign ? -1 : 1) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
  for (const [, count, unit] of interval.matchAll(/(-?\d+) (year|mon|day)/g))
    total += Number(count) * (DAYS[unit as string] as number) * 86_400;
  return total.toFixed(6);
}

/** The same string for values that are equal in their type. */
function canonical(value: string | null, type: number | undefined): string | null {
  if (value === null) return null;
  if (type === INTERVAL) return secondsOf(value);
  if (type === FLOAT4 || type === FLOAT8) return value === "-0" ? "0" : value;
  if (type !== NUMERIC && type !== NUMERIC_ARRAY && type !== JSONB) return value;
  return value.replace(/\.0+\b|(\.\d*[1-9])0+\b/g, "$1");
}

export function judge(statement: Generated, ours: Outcome, theirs: Outcome): Verdict {
  if ("code" in ours) {
    if (ours.code === "0A000") return "code" in theirs ? "rejected" : "unsupported";
    const isSame = "code" in theirs && theirs.code.slice(0, 2) === ours.code.slice(0, 2);
    return isSame ? "rejected" : "different";
  }
  if ("code" in theirs)
    return isAlsoAccepted(statement.text, theirs.message) ? "listed" : "different";
  const print = ({ types, rows }: typeof ours) => {
    const lines = rows.map((row) =>
      JSON.stringify(
        statement.picksAmongEquals ? row.map((value, at) => canonical(value, types[at])) : row,
      ),
    );
    return [types, ...(statement.isOrdered ? lines : lines.sort())].join("\n");
  };
  return print(ours) === print(theirs) ? "answered" : "different";
}
