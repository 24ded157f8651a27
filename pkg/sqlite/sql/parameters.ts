/** SQLite's parameter numbers and full names. better-sqlite3 exposes neither. */

import { SqliteError } from "../errors.ts";
import type { SqlParam, SqlParams } from "../values.ts";
import type { Token } from "./tokens.ts";

/** `SQLITE_MAX_VARIABLE_NUMBER` */
export const PARAMETERS_MAX = 32_766;

export interface Parameters {
  /** By index, from 0. Null for `?`, and for a number that the statement does not use. */
  readonly names: readonly (string | null)[];
  readonly indexes: ReadonlyMap<string, number>;
  readonly uses: readonly {
    readonly start: number;
    readonly end: number;
    readonly index: number;
  }[];
}

export function parametersOf(sql: string, tokens: readonly Token[]): Parameters {
  const names: (string | null)[] = [];
  const indexes = new Map<string, number>();
  const uses: Parameters["uses"][number][] = [];
  const numbered = /\?\d*/y;
  for (const { word, start, end } of tokens) {
    if (!/^(\?|[:@$#].)/.test(word)) continue;
    numbered.lastIndex = start;
    const name = numbered.exec(sql)?.[0] ?? sql.slice(start, end);
    const index = /^\?\d/.test(name)
      ? Number(name.slice(1)) - 1
      : (indexes.get(name) ?? names.length);
    if (index < 0 || index >= PARAMETERS_MAX)
      throw new SqliteError(
        "SQLITE_ERROR",
        `SQL variables are numbered from 1 to ${PARAMETERS_MAX}`,
      );
    while (names.length <= index) names.push(null);
    uses.push({ start, end: start + name.length, index });
    if (name === "?") continue;
    names[index] ??= name;
    indexes.set(name, index);
  }
  return { names, indexes, uses };
}

/** Returns the statement and the values, given by index, in a form that a connection binds. */
export function bindValues(
  sql: string,
  parameters: Parameters,
  values: readonly SqlParam[],
): readonly [string, SqlParams] {
  const { names, indexes, uses } = parameters;
  if (indexes.size === 0) return [sql, values];
  const named = new Map(names.map((name, index) => [name?.slice(1), values[index]]));
  if (named.size === names.length && !named.has(undefined)) return [sql, Object.fromEntries(named)];
  // Only as a last resort, because the text of an expression is also the name of its column.
  return [replaceParameters(sql, parameters, () => "?"), uses.map(({ index }) => values[index])];
}

export function replaceParameters(
  sql: string,
  { uses }: Parameters,
  textOf: (index: number) => string,
): string {
  const pieces = uses.map(
    ({ start, index }, at) => sql.slice(uses[at - 1]?.end ?? 0, start) + textOf(index),
  );
  return pieces.join("") + sql.slice(uses.at(-1)?.end);
}
