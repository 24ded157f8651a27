import { encodeLength, type FieldStatistics } from "../../fulltext/index.ts";
import type { EntityRecord } from "../../index/membership.ts";
import { type Connection, type Prepare, statementCache } from "../connection.ts";
import { analyzeField } from "./analyzed-field.ts";
import { textChecksum } from "./checksums.ts";
import { type FulltextDefinition, indexedTexts, scanDocuments } from "./documents.ts";
import {
  createTables,
  dropTables,
  encodeIndexState,
  type FulltextState,
  type FulltextTables,
  Rowids,
  readIndexState,
  tablesOf,
  tokenEncoder,
} from "./layout.ts";

/** Buffered changes are written once they have this many characters, or at the commit. */
const BUFFER_CHARS_MAX = 256 * 1024;
/** What a buffered field counts as besides its text. */
const FIELD_CHARS = 64;
const NONE: readonly string[] = [];

/**
 * Maintains one full-text index. FTS5 starts a new segment whenever rowids descend or another
 * statement needs a savepoint, so changes are buffered and written together in rowid order.
 */
export class FulltextWriter {
  readonly definition: FulltextDefinition;
  readonly #connection: Connection;
  readonly #prepare: Prepare;
  readonly #tables: FulltextTables;
  readonly #rowids: Rowids;
  /** Undefined if it is corrupt. The next step then rebuilds the index. */
  #state: FulltextState | undefined;
  #isSaved = true;
  /** The new strings of each changed field, by its rowid for a length of 0. */
  readonly #buffer = new Map<number, readonly string[]>();
  #bufferedChars = 0;

  constructor(connection: Connection, definition: FulltextDefinition) {
    this.definition = definition;
    this.#connection = connection;
    this.#prepare = statementCache(connection);
    this.#tables = tablesOf(definition.id);
    this.#rowids = new Rowids(definition.properties.length);
    this.#state = readIndexState(connection, definition.id);
  }

  get isComplete(): boolean {
    return this.#state?.indexedTo === null;
  }

  /** Replaces the tables with empty ones, and starts the backfill. */
  reset(): void {
    const { id, properties } = this.definition;
    this.#buffer.clear();
    dropTables(this.#connection, id);
    createTables(this.#connection, id);
    this.#state = { indexedTo: 0, fields: properties.map(() => ({ documents: 0, length: 0 })) };
    this.#isSaved = false;
  }

  /** Indexes up to `limit` further entities. A corrupt one is left to the integrity check. */
  backfill(limit: number): void {
    if (this.#state === undefined) this.reset();
    const state = this.#state as FulltextState;
    if (state.indexedTo === null) return;
    const page = { after: state.indexedTo, limit };
    const { documents, last } = scanDocuments(this.#prepare, this.definition, page, "skip");
    for (const { key, texts } of documents)
      for (const [field, strings] of texts.entries()) this.#changeField(key, field, NONE, strings);
    this.#writeBuffer();
    state.indexedTo = last;
    this.#isSaved = false;
  }

  /** An entity that the backfill has not reached is left to it. */
  change(key: number, before: EntityRecord | undefined, after: EntityRecord | undefined): void {
    if (this.#state === undefined || key > (this.#state.indexedTo ?? Infinity)) return;
    const old = indexedTexts(this.definition, before);
    const now = indexedTexts(this.definition, after);
    for (const field of (old ?? now)?.keys() ?? [])
      this.#changeField(key, field, old?.[field] ?? NONE, now?.[field] ?? NONE);
    if (this.#bufferedChars >= BUFFER_CHARS_MAX) this.#writeBuffer();
  }

  /** Call before each commit. */
  save(): void {
    this.#writeBuffer();
    if (this.#isSaved || this.#state === undefined) return;
    this.#prepare("INSERT OR REPLACE INTO meta VALUES (?, ?)").run(
      ...encodeIndexState(this.definition.id, this.#state),
    );
    this.#isSaved = true;
  }

  #changeField(key: number, field: number, old: readonly string[], texts: readonly string[]): void {
    if (old.length === texts.length && old.every((text, at) => text === texts[at])) return;
    this.#buffer.set(this.#rowids.of(key, field), texts);
    this.#bufferedChars += texts.reduce((sum, { length }) => sum + length, FIELD_CHARS);
  }

  #writeBuffer(): void {
    if (this.#buffer.size === 0) return;
    const changes = [...this.#buffer].sort((one, other) => one[0] - other[0]);
    this.#buffer.clear();
    this.#bufferedChars = 0;
    this.#isSaved = false;
    for (const [base] of changes) this.#deleteRow(base);
    for (const [base, texts] of changes) if (texts.length > 0) this.#insertRow(base, texts);
  }

  #deleteRow(base: number): void {
    const { fields, postings } = this.#tables;
    const [key, field] = [this.#rowids.key(base), this.#rowids.field(base)];
    const deleted = this.#prepare(
      `DELETE FROM ${fields} WHERE row >= ? AND row < ? RETURNING row, length`,
    )
      .raw()
      .all(base, this.#rowids.of(key, field + 1)) as [number, number][];
    for (const [row, length] of deleted) {
      if (length === 0) continue;
      this.#prepare(`DELETE FROM ${postings} WHERE rowid = ?`).run(BigInt(row));
      this.#count(field, length, -1);
    }
  }

  #insertRow(base: number, texts: readonly string[]): void {
    const { fields, postings } = this.#tables;
    const field = this.#rowids.field(base);
    const toToken = tokenEncoder(field, this.#rowids.key(base));
    const { text, length, checksum } = analyzeField(this.definition.analyzer, texts, toToken);
    const row = base + encodeLength(length);
    this.#prepare(`INSERT INTO ${fields} VALUES (?, ?, ?, ?)`).run(
      row,
      length,
      textChecksum(texts),
      checksum.of(row),
    );
    if (length === 0) return;
    this.#prepare(`INSERT INTO ${postings} (rowid, text) VALUES (?, CAST(? AS TEXT))`).run(
      BigInt(row),
      text,
    );
    this.#count(field, length, 1);
  }

  #count(field: number, length: number, sign: 1 | -1): void {
    const statistics = this.#state?.fields[field] as FieldStatistics;
    statistics.documents += sign;
    statistics.length += sign * length;
  }
}
