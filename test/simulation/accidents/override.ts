/** Replaces members of a table of rules or limits. Returns a function that restores them. */
export function override<Table extends object>(table: Table, members: Partial<Table>): () => void {
  const original = Object.fromEntries(
    Object.keys(members).map((name) => [name, Reflect.get(table, name)]),
  );
  Object.assign(table, members);
  return () => void Object.assign(table, original);
}
