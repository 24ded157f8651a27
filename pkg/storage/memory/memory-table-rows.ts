import type { RowHead, RowRecord } from "../tables/row.js";
import type { RowStore } from "../tables/row-store.js";

/** Table rows in maps, by keyspace and key. Index declarations are stored but not used. */
export class MemoryTableRows implements RowStore {
  readonly #spaces = new Map<string, Map<string, RowRecord>>();

  *all(): Iterable<RowRecord> {
    for (const rows of this.#spaces.values()) yield* rows.values();
  }

  head(space: string, key: string): RowHead | undefined {
    return this.#spaces.get(space)?.get(key);
  }

  many(space: string, prefix: string): { readonly count: number; readonly newest: number } {
    const found = this.heads(space).filter(({ key }) => key.startsWith(prefix));
    return { count: found.length, newest: Math.max(0, ...found.map(({ version }) => version)) };
  }

  heads(space: string): readonly RowRecord[] {
    return [...(this.#spaces.get(space)?.values() ?? [])];
  }

  putRow(row: RowRecord): void {
    const rows = this.#spaces.get(row.space) ?? new Map<string, RowRecord>();
    this.#spaces.set(row.space, rows.set(row.key, row));
  }

  deleteRow(space: string, key: string): void {
    this.#spaces.get(space)?.delete(key);
  }

  dropSpace(space: string): void {
    this.#spaces.delete(space);
  }
}
