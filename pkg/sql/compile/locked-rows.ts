import { SqlError, unsupported } from "../errors.js";
import type { Lock, Name, Select, SelectCore, Source, Target } from "../parser/ast.js";
import { unqualifiedName } from "../tables/definition.js";
import { ROW_KEY, targetRelation } from "../tables/relation.js";
import type { Relations } from "./relations.js";
import { call, literal, outputName, type Sql } from "./tree.js";

/** In front of a table's name: with the key of each row; and without those that others have locked. */
const [KEYED, FREE] = ["\0keyed", "\0free"];

/** Finds tables whose rows are to be locked, too. */
export function withKeyed(relations: Relations): Relations {
  return {
    find: (path, position) => {
      const [{ text } = { text: "" }, ...rest] = path;
      if (text !== KEYED && text !== FREE) return relations.find(path, position);
      const found = relations.find(rest, position);
      return found.table === undefined
        ? found
        : targetRelation(found.table, found.isChanged ?? false, text === FREE);
    },
  };
}

export interface LockedRows {
  /** With the keys of rows behind its columns. */
  readonly select: Select;
  /** The stored names of the tables whose rows are locked. */
  readonly tables: readonly string[];
  /** For each key a condition that locks its row: `_lock('t1', c3, …)` */
  readonly locks: (columns: number) => readonly Sql[];
}

/** @param isNamed - by a WITH around it, which is no table */
export function lockedRows(
  select: Select & { readonly body: SelectCore },
  lock: Lock,
  { relations, isNamed }: { relations: Relations; isNamed: (name: string) => boolean },
): LockedRows {
  const { body } = select;
  const spaces = new Map<string, string>();
  const tables: string[] = [];
  const isMeant = (name: string) =>
    lock.of.length === 0 || lock.of.some((one) => one.text === name);
  const keyed = (source: Source): Source => {
    if (source.kind === "join")
      return { ...source, left: keyed(source.left), right: keyed(source.right) };
    if (source.kind !== "relation") return source;
    const [first] = source.path;
    if (source.path.length === 1 && isNamed(first?.text ?? "")) return source;
    const known = relations.find(source.path, source.position);
    const name = source.alias?.name ?? unqualifiedName(known);
    if (known.table === undefined || !isMeant(name)) return source;
    spaces.set(name, known.table.keyspace);
    tables.push(known.table.name);
    const path = [{ text: lock.wait === "skip" ? FREE : KEYED }, ...source.path];
    return { ...source, path, alias: source.alias ?? { name, columns: [] } };
  };
  const from = body.from.map(keyed);
  const { position } = lock;
  if (spaces.size === 0) throw unsupported("FOR UPDATE without a table", position);
  const keys = [...spaces.keys()].map((name): Target => {
    const path: readonly Name[] = [{ text: name }, { text: ROW_KEY }];
    return { value: { kind: "column", path, position }, alias: null };
  });
  return {
    select: { ...select, body: { ...body, from, targets: [...body.targets, ...keys] } },
    tables,
    locks: (columns) =>
      [...spaces.values()].map((space, at) => {
        const key = outputName(columns - spaces.size + at);
        return call("_lock", literal(space), key, Number(lock.isShared), literal(lock.wait));
      }),
  };
}

/** In a query that aggregates, the row keys are ungrouped columns at the position of the clause. */
export function withoutAggregates<T>({ position }: Lock, compile: () => T): T {
  try {
    return compile();
  } catch (error) {
    if (error instanceof SqlError && error.code === "42803" && error.details.position === position)
      throw unsupported("FOR UPDATE with aggregate functions or HAVING", position);
    throw error;
  }
}
