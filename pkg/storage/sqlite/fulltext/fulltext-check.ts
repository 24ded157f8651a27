import type { EntityRecord } from "../../index/membership.ts";
import { isCorruption } from "../../integrity/corruption.ts";
import { type Connection, type Prepare, statementCache } from "../connection.ts";
import { MODULUS, OCCURRENCE_SUM, textChecksum, tokenChecksum } from "./checksums.ts";
import {
  type FulltextDefinition,
  fulltextDefinition,
  type IndexRow,
  indexedTexts,
} from "./documents.ts";
import { type FulltextState, GAP, Rowids, readIndexState, tablesOf } from "./layout.ts";
import { tokenPages } from "./token-pages.ts";

/** What the rows of the entities that have been checked add up to. */
interface Totals {
  readonly definition: FulltextDefinition;
  readonly state: FulltextState | undefined;
  readonly fields: FulltextState["fields"];
  rows: number;
  postingsChecksum: number;
}

type FieldRow = [row: number, length: number, textChecksum: number, postingsChecksum: number];

/** Verifies the full-text indexes of a snapshot: first entity by entity, and then their postings. */
export class FulltextCheck {
  readonly #prepare: Prepare;
  readonly #indexes: readonly Totals[];

  constructor(connection: Connection, indexes: readonly IndexRow[]) {
    this.#prepare = statementCache(connection);
    this.#indexes = indexes
      .flatMap((index) => fulltextDefinition(index) ?? [])
      .map((definition) => ({
        definition,
        state: readIndexState(connection, definition.id),
        fields: definition.properties.map(() => ({ documents: 0, length: 0 })),
        rows: 0,
        postingsChecksum: 0,
      }));
  }

  /** Whether every index that covers the entity was built from its current strings. */
  isIndexed(record: EntityRecord): boolean {
    return this.#indexes.every((index) => this.#hasRows(index, record));
  }

  /**
   * Call after `isIndexed` has accepted every entity.
   * @returns per batch, the number of indexes found to be corrupt
   */
  *corruptIndexes(): Iterable<number> {
    for (const index of this.#indexes) {
      try {
        yield (yield* this.#isComplete(index)) ? 0 : 1;
      } catch (error) {
        if (!isCorruption(error)) throw error;
        yield 1;
      }
    }
  }

  #hasRows(totals: Totals, record: EntityRecord): boolean {
    const { definition, state } = totals;
    const texts = indexedTexts(definition, record);
    if (texts === undefined || state === undefined) return true;
    const find = `SELECT key FROM ${definition.entity === "node" ? "nodes" : "edges"} WHERE id = ?`;
    const key = this.#prepare(find).pluck().get(record.id) as number;
    if (key > (state.indexedTo ?? Infinity)) return true;
    const rowids = new Rowids(texts.length);
    const sql = `SELECT * FROM ${tablesOf(definition.id).fields} WHERE row >= ? AND row < ?`;
    const rows = this.#prepare(sql)
      .raw()
      .all(rowids.of(key), rowids.of(key + 1)) as FieldRow[];
    for (const [row, length, checksum, postingsChecksum] of rows) {
      const field = rowids.field(row);
      const statistics = totals.fields[field];
      if (statistics === undefined || checksum !== textChecksum(texts[field] ?? [])) return false;
      statistics.documents += Math.sign(length);
      statistics.length += length;
      totals.postingsChecksum = (totals.postingsChecksum + postingsChecksum) % MODULUS;
    }
    totals.rows += rows.length;
    return rows.length === texts.filter(({ length }) => length > 0).length;
  }

  *#isComplete(totals: Totals): Generator<number, boolean> {
    const { fields, occurrences } = tablesOf(totals.definition.id);
    if (JSON.stringify(totals.state?.fields) !== JSON.stringify(totals.fields)) return false;
    if (this.#prepare(`SELECT count(*) FROM ${fields}`).pluck().get() !== totals.rows) return false;
    const statement = this.#prepare(
      `SELECT term, count(*), ${OCCURRENCE_SUM} FROM ${occurrences}
       WHERE term >= ? AND term < ? GROUP BY term`,
    );
    let checksum = 0;
    for (const rows of tokenPages(statement, { from: "0", to: GAP })) {
      for (const [token, , sum] of rows)
        checksum = (checksum + tokenChecksum(token, sum as number)) % MODULUS;
      yield 0;
    }
    return checksum === totals.postingsChecksum;
  }
}
