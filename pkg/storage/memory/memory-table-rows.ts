import type { RowHead, RowRecord } from "../tables/row.ts";
import type { RowStore } from "../tables/row-store.ts";

/** One map per keyspace. Index definitions are stored, but not used for lookups. */
export class MemoryTableRows implements RowStore {
  readonly #keyspaces = new Map<string, Map<string, RowRecord>>();

  *all(): Iterable<RowRecord> {
    for (const rows of this.#keyspaces.values()) yield* rows.values();
  }

  head(space: string, key: string): RowHead | undefined {
    return this.row(space, key);
  }

  row(space: string, key: string): RowRecord | undefined {
    return this.#keyspaces.get(space)?.get(key);
  }

  prefixStats(space: string, prefix: string): { readonly count: number; readonly newest: number } {
    const found = this.heads(space).filter(({ key }) => key.startsWith(prefix));
    return { count: found.length, newest: Math.max(0, ...found.map(({ version }) => version)) };
  }

  heads(space: string): readonly RowRecord[] {
    return [...(this.#keyspaces.get(space)?.values() ?? [])];
  }

  putRow(row: RowRecord): void {
    const rows = this.#keyspaces.get(row.space) ?? new Map<string, RowRecord>();
    this.#keyspaces.set(row.space, rows.set(row.key, row));
  }

  deleteRow(space: string, key: string): void {
    this.#keyspaces.get(space)?.delete(key);
  }

  dropKeyspace(space: string): void {
    this.#keyspaces.delete(space);
  }
}
