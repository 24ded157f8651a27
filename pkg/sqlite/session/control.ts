import type { TransactionMode } from "../api/connection.ts";
import { SqliteError } from "../errors.ts";
import { firstWordOf, type Pragma, pragmaOf, statementsOf } from "../sql/classify.ts";
import { isConnectionPragma } from "../sql/fixed-pragmas.ts";
import { StatementCache } from "../sql/statement-cache.ts";
import type { Token } from "../sql/tokens.ts";

/** A statement that the connection executes itself. */
export type Control =
  | { readonly kind: "begin"; readonly mode: TransactionMode }
  | { readonly kind: "commit" | "rollback" }
  | { readonly kind: "savepoint" | "release" | "rollback to"; readonly name: string }
  | { readonly kind: "pragma"; readonly pragma: Pragma };

const VERBS = ["begin", "commit", "end", "rollback", "savepoint", "release"];
const cache = new StatementCache<Control | undefined>();

/** @returns undefined for any other statement */
export function parseControl(sql: string): Control | undefined {
  if (cache.has(sql)) return cache.get(sql);
  const verb = firstWordOf(sql);
  if (verb !== "pragma" && !VERBS.includes(verb)) return cache.add(sql, undefined);
  const [tokens, second] = statementsOf(sql);
  return cache.add(sql, tokens === undefined || second !== undefined ? undefined : parse(tokens));
}

function parse(tokens: readonly Token[]): Control | undefined {
  const verb = tokens[0]?.word ?? "";
  const pragma =
    verb === "pragma" ? pragmaOf(tokens.filter(({ word }) => word !== "+")) : undefined;
  if (pragma !== undefined && isConnectionPragma(pragma.name)) return { kind: "pragma", pragma };
  if (!VERBS.includes(verb)) return undefined;
  const text = tokens.map(({ word }) => word || "name").join(" ");
  const { name } = tokens.at(-1) as Token;
  // libSQL's syntax for a read transaction.
  if (/^begin( transaction)? readonly$/.test(text)) return { kind: "begin", mode: "read" };
  if (/^begin( deferred)?( transaction( \S+)?)?$/.test(text))
    return { kind: "begin", mode: "deferred" };
  if (/^begin (immediate|exclusive)( transaction( \S+)?)?$/.test(text))
    return { kind: "begin", mode: "immediate" };
  if (/^(commit|end)( transaction( \S+)?)?$/.test(text)) return { kind: "commit" };
  if (/^rollback( transaction( \S+)?)?$/.test(text)) return { kind: "rollback" };
  if (/^rollback( transaction( \S+)?)? to( savepoint)? \S+$/.test(text))
    return { kind: "rollback to", name };
  if (/^savepoint \S+$/.test(text)) return { kind: "savepoint", name };
  if (/^release( savepoint)? \S+$/.test(text)) return { kind: "release", name };
  throw new SqliteError("SQLITE_ERROR", `near "${name}": syntax error`);
}
