/** Decides from the schema whether a statement can run the action of a foreign key. */

import { targetsOf, verbOf } from "../sqlite/sql/classify.ts";
import { closingParenthesis, splitStatements, type Token, tokenize } from "../sqlite/sql/tokens.ts";

const DML = /^(insert|replace|update|delete)$/;
const DEFINITIONS = `SELECT type, sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE
  UNION ALL SELECT type, sql FROM sqlite_temp_schema WHERE tbl_name = ? COLLATE NOCASE`;
/** The referenced columns of a table, with the actions of each reference. */
const REFERENCES = `SELECT k.on_delete, k.on_update, c.name, c.pk, c.hidden
  FROM sqlite_schema s, pragma_foreign_key_list(s.name) k, pragma_table_xinfo(k."table") c
  WHERE s.type = 'table' AND k."table" = ? COLLATE NOCASE
  AND coalesce(c.name = k."to" COLLATE NOCASE, c.pk)`;

export type SchemaQuery = (sql: string, params: string[]) => Promise<unknown[][]>;

/** What a statement does to the rows of its own table. */
export interface TableWrite {
  readonly verb: "insert" | "update" | "delete" | "drop";
  readonly table: string;
  /** The columns that an UPDATE or an upsert sets. */
  readonly columns: readonly string[];
  /** The word after `OR`. */
  readonly resolution: string | undefined;
}

/** @returns undefined unless the statement is DML or `DROP TABLE` */
export function tableWriteOf(tokens: readonly Token[]): TableWrite | undefined {
  const verb = verbOf(tokens);
  const none = { columns: [], resolution: undefined };
  if (verb === "drop" && tokens[1]?.word === "table")
    return { verb, table: nameOf(tokens.findLast(({ word }) => word !== ";")), ...none };
  if (!DML.test(verb)) return undefined;
  const at = tokens.findIndex(({ word }) => word === verb);
  if (verb === "delete")
    return { verb, table: nameOf(tokens[at + (tokens[at + 3]?.word === "." ? 4 : 2)]), ...none };
  const resolution = tokens[at + 1]?.word === "or" ? tokens[at + 2]?.word : undefined;
  return {
    verb: verb === "update" ? verb : "insert",
    table: targetsOf(tokens)[0] ?? "",
    columns: assignedColumns(tokens),
    resolution: verb === "replace" ? verb : resolution,
  };
}

/**
 * Follows triggers, and assumes that every condition holds and every conflict occurs.
 * @returns a table from which one of the writes can cascade
 */
export async function findCascade(
  query: SchemaQuery,
  writes: readonly TableWrite[],
): Promise<string | undefined> {
  const reached = new Map(writes.map((write) => [JSON.stringify(write), write]));
  for (const write of reached.values()) {
    const { verb, resolution } = write;
    const table = await storedName(query, write.table);
    const definitions = await query(DEFINITIONS, [table, table]);
    const parsed = (wanted: string): Token[][] =>
      definitions.flatMap(([type, sql]) => (type === wanted ? [tokenize(String(sql))] : []));
    const replaces = resolution ? resolution === "replace" : parsed("table").some(replacesRows);
    const deletes = verb === "delete" || verb === "drop" || replaces;
    if (await hasAction(query, { ...write, table }, deletes)) return table;
    for (const trigger of parsed("trigger").filter((one) => fires(one, write, deletes))) {
      for (const inner of bodyOf(trigger).flatMap((one) => tableWriteOf(one) ?? [])) {
        // The conflict resolution of a statement overrides those in its triggers.
        for (const one of [inner, { ...inner, resolution: resolution ?? inner.resolution }])
          reached.set(JSON.stringify(one), one);
      }
    }
  }
  return undefined;
}

export async function isReferenced(query: SchemaQuery, table: string): Promise<boolean> {
  return (await query(REFERENCES, [await storedName(query, table)])).length > 0;
}

/** A token's name is in lower case, but SQLite ignores the case only of ASCII letters. */
async function storedName(query: SchemaQuery, table: string): Promise<string> {
  if (/^[ -~]*$/.test(table)) return table;
  const names = (await query("SELECT name FROM sqlite_schema", [])).map(String);
  return names.find((name) => name.toLowerCase() === table) ?? table;
}

async function hasAction(
  query: SchemaQuery,
  { table, columns }: TableWrite,
  deletes: boolean,
): Promise<boolean> {
  if (!deletes && columns.length === 0) return false;
  const acts = (action: unknown): boolean => action !== "NO ACTION" && action !== "RESTRICT";
  const setsRowid = columns.some((name) => /^(rowid|_rowid_|oid)$/.test(name));
  const references = await query(REFERENCES, [table]);
  return references.some(([onDelete, onUpdate, name, isKey, isGenerated]) => {
    const isSet = columns.includes(String(name).toLowerCase()) || (isKey && setsRowid);
    const changes = isSet || (isGenerated && columns.length > 0);
    return (deletes && acts(onDelete)) || (changes && acts(onUpdate));
  });
}

/** After `NOT NULL`, the clause replaces a value instead. */
function replacesRows(table: readonly Token[]): boolean {
  return table.some(
    ({ word }, at) =>
      word === "replace" && table[at - 1]?.word === "conflict" && table[at - 3]?.word !== "null",
  );
}

function fires(
  trigger: readonly Token[],
  { verb, columns }: TableWrite,
  deletes: boolean,
): boolean {
  const at = trigger.findIndex(({ word }) => /^(insert|update|delete)$/.test(word));
  if (trigger[at]?.word === "insert") return verb === "insert";
  if (trigger[at]?.word === "delete") return deletes && verb !== "drop";
  if (trigger[at + 1]?.word !== "of") return columns.length > 0;
  const end = trigger.findIndex(({ word }) => word === "on");
  return trigger.slice(at + 2, end).some(({ name }) => columns.includes(name));
}

/** `begin` may also be the name of a column. */
function bodyOf(trigger: readonly Token[]): Token[][] {
  const starts = /^(insert|replace|update|delete|select|values|with)$/;
  const at = trigger.findIndex(
    ({ word }, n) => word === "begin" && starts.test(trigger[n + 1]?.word ?? ""),
  );
  return splitStatements(trigger.slice(at + 1));
}

function assignedColumns(tokens: readonly Token[]): string[] {
  const columns: string[] = [];
  const first = tokens.findIndex(({ word }) => word === "set");
  for (let at = first + 1; first >= 0 && at < tokens.length; at += 1) {
    const last = tokens[at]?.word === "(" ? closingParenthesis(tokens, at) : at;
    if (/^(set|,)$/.test(tokens[at - 1]?.word ?? "") && tokens[last + 1]?.word === "=")
      for (const { name } of tokens.slice(at, last + 1)) if (name !== ",") columns.push(name);
    at = last;
  }
  return columns;
}

function nameOf(token: Token | undefined): string {
  return token?.name ?? "";
}
