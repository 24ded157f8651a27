import {
  type DocumentTexts,
  type FieldStatistics,
  noPostings,
  type Postings,
  type PostingsSource,
  type TermRange,
} from "../../fulltext/index.ts";
import { guardRead } from "../../integrity/corruption.ts";
import type { Prepare } from "../connection.ts";
import { type FulltextDefinition, scanDocuments } from "./documents.ts";
import {
  type FulltextState,
  type FulltextTables,
  Rowids,
  tablesOf,
  termOf,
  tokenRange,
} from "./layout.ts";
import { type TokenRow, tokenPages } from "./token-pages.ts";

const PAGE_ROWS = 16_384;
const PAGE_DOCUMENTS = 256;

/** One string costs a fraction of what the binding takes to convert as many rows. */
const parseList = (list: unknown): readonly number[] => JSON.parse(`[${list ?? ""}]`);

/** A full-text index in the snapshot that a connection holds. */
export class StoredPostings implements PostingsSource {
  readonly #prepare: Prepare;
  readonly #definition: FulltextDefinition;
  readonly #state: FulltextState;
  readonly #tables: FulltextTables;
  readonly #rowids: Rowids;

  constructor(prepare: Prepare, definition: FulltextDefinition, state: FulltextState) {
    this.#prepare = prepare;
    this.#definition = definition;
    this.#state = state;
    this.#tables = tablesOf(definition.id);
    this.#rowids = new Rowids(definition.properties.length);
  }

  statistics(field: number): FieldStatistics {
    return this.#state.fields[field] as FieldStatistics;
  }

  lengths(key: number): readonly number[] {
    const rowids = this.#rowids;
    const sql = `SELECT row, length FROM ${this.#tables.fields} WHERE row >= ? AND row < ?`;
    const rows = guardRead(() =>
      this.#prepare(sql)
        .raw()
        .all(rowids.of(key), rowids.of(key + 1)),
    );
    const lengths = this.#definition.properties.map(() => 0);
    for (const [row, length] of rows as [number, number][]) lengths[rowids.field(row)] = length;
    return lengths;
  }

  *postings(field: number, range: TermRange, withPositions: boolean): Iterable<Postings> {
    const sql = `SELECT term, count(*), group_concat(doc), ${withPositions ? "group_concat(offset)" : "NULL"}
      FROM ${this.#tables.occurrences} WHERE term >= ? AND term < ? GROUP BY term`;
    for (const rows of this.#pages(sql, tokenRange(field, range))) {
      const postings = noPostings();
      for (const [, , occurrences, positions] of rows) {
        this.#append(parseList(occurrences), postings);
        if (withPositions) for (const at of parseList(positions)) postings.positions.push(at);
      }
      yield postings;
    }
  }

  *terms(field: number, range: TermRange): Iterable<readonly string[]> {
    const sql = `SELECT term, doc FROM ${this.#tables.terms} WHERE term >= ? AND term < ? ORDER BY term`;
    let previous: string | undefined;
    for (const rows of this.#pages(sql, tokenRange(field, range))) {
      const terms: string[] = [];
      for (const [token] of rows) {
        const term = termOf(token);
        if (term !== previous) terms.push(term);
        previous = term;
      }
      yield terms;
    }
  }

  *documents(field: number | undefined): Iterable<readonly number[]> {
    const rowids = this.#rowids;
    const sql = `SELECT max(row), group_concat(iif(length > 0 OR @isAll, row, NULL))
      FROM (SELECT * FROM ${this.#tables.fields} WHERE row > @after ORDER BY row LIMIT ${PAGE_ROWS})`;
    const isAll = Number(field === undefined);
    for (let after = 0; ;) {
      const page = guardRead(() => this.#prepare(sql).raw().get({ after, isAll }));
      const [last, rows] = page as [number | null, string | null];
      if (last === null || last <= after) return;
      after = last;
      yield parseList(rows)
        .filter((row) => field === undefined || rowids.field(row) === field)
        .map((row) => rowids.key(row));
    }
  }

  *unindexed(): Iterable<readonly DocumentTexts[]> {
    for (let after = this.#state.indexedTo; after !== null;) {
      const page = { after, limit: PAGE_DOCUMENTS };
      const { documents, last } = guardRead(() =>
        scanDocuments(this.#prepare, this.#definition, page, "throw"),
      );
      yield documents;
      after = last;
    }
  }

  /** @param occurrences - a rowid for each occurrence of one token */
  #append(occurrences: readonly number[], { keys, frequencies, norms }: Postings): void {
    for (let at = 0; at < occurrences.length;) {
      const first = at;
      const row = occurrences[at++] as number;
      while (at < occurrences.length && occurrences[at] === row) at += 1;
      keys.push(this.#rowids.key(row));
      norms.push(this.#rowids.norm(row));
      frequencies.push(at - first);
    }
  }

  *#pages(sql: string, tokens: TermRange): Iterable<readonly TokenRow[]> {
    const pages = guardRead(() => tokenPages(this.#prepare(sql), tokens)[Symbol.iterator]());
    for (;;) {
      const page = guardRead(() => pages.next());
      if (page.done) return;
      yield page.value;
    }
  }
}
