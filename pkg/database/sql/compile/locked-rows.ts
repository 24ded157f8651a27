import { SqlError, unsupported } from "../errors.ts";
import type { Lock, Name, Select, SelectCore, Source, Target } from "../parser/ast.ts";
import { unqualifiedName } from "../tables/definition.ts";
import { ROW_KEY, targetRelation } from "../tables/relation.ts";
import type { Relations } from "./relations.ts";
import { call, literal, outputName, type Sql } from "./tree.ts";

/** A qualifier that adds the row key to a table's columns. */
const KEYED = "\0keyed";
/** Like `KEYED`, but omits the rows that other transactions have locked, for SKIP LOCKED. */
const UNLOCKED = "\0free";

/** Also resolves the table names that `lockedRows` has qualified. */
export function withKeyed(relations: Relations): Relations {
  return {
    find: (path, position) => {
      const [{ text } = { text: "" }, ...rest] = path;
      if (text !== KEYED && text !== UNLOCKED) return relations.find(path, position);
      const found = relations.find(rest, position);
      return found.table === undefined
        ? found
        : targetRelation(found.table, found.isChanged ?? false, text === UNLOCKED);
    },
  };
}

export interface LockedRows {
  /** The query, with the row keys appended to its select list. */
  readonly select: Select;
  /** The stored names of the tables whose rows are locked. */
  readonly tables: readonly string[];
  /** One condition per key, which locks its row: `_lock('t1', c3, …)` */
  readonly locks: (columns: number) => readonly Sql[];
}

/** @param isNamed - whether a name refers to an enclosing WITH query rather than a table */
export function lockedRows(
  select: Select & { readonly body: SelectCore },
  lock: Lock,
  { relations, isNamed }: { relations: Relations; isNamed: (name: string) => boolean },
): LockedRows {
  const { body } = select;
  const keyspaces = new Map<string, string>();
  const tables: string[] = [];
  const isLocked = (name: string) =>
    lock.of.length === 0 || lock.of.some((one) => one.text === name);
  const keyed = (source: Source): Source => {
    if (source.kind === "join")
      return { ...source, left: keyed(source.left), right: keyed(source.right) };
    if (source.kind !== "relation") return source;
    const [first] = source.path;
    if (source.path.length === 1 && isNamed(first?.text ?? "")) return source;
    const known = relations.find(source.path, source.position);
    const name = source.alias?.name ?? unqualifiedName(known);
    if (known.table === undefined || !isLocked(name)) return source;
    keyspaces.set(name, known.table.keyspace);
    tables.push(known.table.name);
    const path = [{ text: lock.wait === "skip" ? UNLOCKED : KEYED }, ...source.path];
    return { ...source, path, alias: source.alias ?? { name, columns: [] } };
  };
  const from = body.from.map(keyed);
  const { position } = lock;
  if (keyspaces.size === 0) throw unsupported("FOR UPDATE without a table", position);
  const keys = [...keyspaces.keys()].map((name): Target => {
    const path: readonly Name[] = [{ text: name }, { text: ROW_KEY }];
    return { value: { kind: "column", path, position }, alias: null };
  });
  return {
    select: { ...select, body: { ...body, from, targets: [...body.targets, ...keys] } },
    tables,
    locks: (columns) =>
      [...keyspaces.values()].map((space, at) => {
        const key = outputName(columns - keyspaces.size + at);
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
