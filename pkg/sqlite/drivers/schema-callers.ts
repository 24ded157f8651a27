import { type Connection, selectAll } from "../file/connection.ts";
import { type Token, tokenize } from "../sql/tokens.ts";

const OBJECTS =
  "SELECT type, name, tbl_name AS owner, sql FROM sqlite_schema WHERE sql IS NOT NULL";

type Definition = Record<"type" | "name" | "owner" | "sql", string>;

/** For each table or view, a finding that a read or a write of it may reach. */
export type Callers = Record<"read" | "write", ReadonlyMap<string, string>>;

/**
 * Follows findings in the schema through views, triggers and foreign keys. It may find too much.
 * @param findIn - inspects the definition of one object
 */
export function findCallers(
  connection: Connection,
  findIn: (definition: Definition, tokens: readonly Token[]) => string | undefined,
): Callers {
  const objects = selectAll<Definition>(connection, OBJECTS).map((one) => {
    const tokens = tokenize(one.sql);
    return { type: one.type, owner: one.owner.toLowerCase(), tokens, own: findIn(one, tokens) };
  });
  const read = new Map<string, string>();
  const write = new Map<string, string>();
  for (let size = -1; size < read.size + write.size;) {
    size = read.size + write.size;
    for (const { type, owner, tokens, own } of objects) {
      // A read evaluates only views and generated columns.
      const isComputed = /^(view|table)$/.test(type) && tokens.some(({ word }) => word === "as");
      const inRead = isComputed && (own ?? (type === "view" && reachedBy(tokens, read)));
      if (inRead) read.set(owner, inRead);
      const inWrite = write.get(owner) ?? own ?? (type !== "table" && reachedBy(tokens, write));
      if (inWrite) for (const table of [owner, ...parentsOf(tokens)]) write.set(table, inWrite);
    }
  }
  return { read, write };
}

export function reachedBy(
  tokens: readonly Token[],
  callers: ReadonlyMap<string, string> | undefined,
): string | undefined {
  const token = tokens.find(({ name }) => callers?.has(name));
  return token && callers?.get(token.name);
}

/** The tables whose changes can cascade to the table with this definition. */
function parentsOf(tokens: readonly Token[]): string[] {
  if (!tokens.some(({ word }) => word === "cascade" || word === "set")) return [];
  return tokens.filter((_, at) => tokens[at - 1]?.word === "references").map(({ name }) => name);
}
