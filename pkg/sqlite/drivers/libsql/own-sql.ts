/** Recognizes libSQL's additions to SQL, which the node's SQLite lacks or would misread. */

import { firstWordOf } from "../../sql/classify.ts";
import { tokenize } from "../../sql/tokens.ts";

const VECTOR_TYPE = /^(f(64|32|16|b16|8|1bit)_blob|float(64|32|16|b16|8|1bit))$/;
/** A name after one of these, and before a parenthesis, is that of a table. */
const BEFORE_TABLE = /^(table|exists|references|\.)$/;
const MISSING_VECTOR_FUNCTION =
  /^(?:no such (?:function|table)|unknown function): (?:main\.)?(libsql_vector_idx|vector(?:64|32|b?16|8|1bit|_extract|_top_k|_distance_(?:cos|l2))?)(?:\(\))?$/i;

export const OWN_SQL_REMEDY = "use SQLite's own SQL, or keep this data in another file";

/** @returns the name of the addition that a statement uses, if its text shows one */
export function additionIn(sql: string): string | undefined {
  const verb = firstWordOf(sql);
  if (verb !== "create" && verb !== "alter") return undefined;
  const words = tokenize(sql).map(({ word }) => word || "name");
  const text = words.join(" ");
  if (/^alter table (\S+ \. )?\S+ alter (column )?\S+ to /.test(text))
    return "libSQL's ALTER COLUMN … TO";
  if (!/^\w+ (temp |temporary )?table /.test(text)) return undefined;
  if (/\) [^()]*\brandom rowid\b[^()]*$/.test(text)) return "libSQL's RANDOM ROWID";
  const type = words.find(
    (word, at) =>
      VECTOR_TYPE.test(word) && words[at + 1] === "(" && !BEFORE_TABLE.test(words[at - 1] ?? ""),
  );
  return type && `libSQL's vector type ${type.toUpperCase()}`;
}

/** @returns the name of the addition whose absence has caused an error */
export function additionBehind(message: string): string | undefined {
  const name = MISSING_VECTOR_FUNCTION.exec(message)?.[1];
  return name && `libSQL's ${name}()`;
}
