/**
 * The tables of one full-text index. They exist only while the index does.
 *
 * `postings` is a contentless FTS5 table with a row for each indexed property of each entity. FTS5
 * only stores: the rows are analyzed beforehand, and read back through the `fts5vocab` tables
 * `terms` and `occurrences`. `fields` lists the same rows with their lengths and checksums.
 */

import { crc32 } from "node:zlib";
import { type FieldStatistics, NORMS, type TermRange } from "../../fulltext/index.ts";
import type { Connection } from "../connection.ts";

export interface FulltextTables {
  readonly postings: string;
  readonly terms: string;
  readonly occurrences: string;
  readonly fields: string;
}

export const tablesOf = (id: number): FulltextTables => ({
  postings: `fulltext_${id}_postings`,
  terms: `fulltext_${id}_terms`,
  occurrences: `fulltext_${id}_occurrences`,
  fields: `fulltext_${id}_fields`,
});

/** The ASCII punctuation that an analyzer may leave in a term, and the separator `!`. */
const PUNCTUATION = `!"#'*,.:;_`;

const quote = (text: string): string => `'${text.replaceAll("'", "''")}'`;

export function createTables(connection: Connection, id: number): void {
  const { postings, terms, occurrences, fields } = tablesOf(id);
  const tokenizer = quote(`ascii tokenchars ${quote(PUNCTUATION)}`);
  connection.exec(`
    CREATE VIRTUAL TABLE ${postings} USING fts5 (
      text, content = '', contentless_delete = 1, tokenize = ${tokenizer}
    );
    CREATE VIRTUAL TABLE ${terms} USING fts5vocab (${postings}, row);
    CREATE VIRTUAL TABLE ${occurrences} USING fts5vocab (${postings}, instance);
    CREATE TABLE ${fields} (
      row INTEGER PRIMARY KEY, length INTEGER NOT NULL,
      text_checksum INTEGER NOT NULL, postings_checksum INTEGER NOT NULL
    );
  `);
}

export function dropTables(connection: Connection, id: number): void {
  const { postings, terms, occurrences, fields } = tablesOf(id);
  for (const table of [terms, occurrences, postings, fields])
    connection.exec(`DROP TABLE IF EXISTS ${table}`);
  connection.prepare("DELETE FROM meta WHERE key = ?").run(stateKey(id));
}

/**
 * A rowid combines the entity's key, the field and the field's rounded length, so that a posting
 * can be scored without another lookup.
 */
export class Rowids {
  readonly #perKey: number;

  constructor(fieldCount: number) {
    this.#perKey = fieldCount * NORMS;
  }

  of(key: number, field = 0, norm = 0): number {
    return key * this.#perKey + field * NORMS + norm;
  }

  key(row: number): number {
    return Math.floor(row / this.#perKey);
  }

  field(row: number): number {
    return Math.floor((row % this.#perKey) / NORMS);
  }

  norm(row: number): number {
    return row & (NORMS - 1);
  }
}

/**
 * `fts5vocab` cannot start in the middle of a token's postings. A token therefore covers only this
 * many keys, which bounds the time and memory of one read.
 */
const KEYS_PER_TOKEN = 16_384;
/** Takes the position of a stop word. It sorts after all other tokens. */
export const GAP = "_";

/** Returns the FTS5 token of a term: field, `_`, term, `!` and the range of keys. */
export function tokenEncoder(field: number, key: number): (term: string) => string {
  const block = Math.floor(key / KEYS_PER_TOKEN).toString(36);
  const [prefix, suffix] = [`${field}_`, `!${block.length}${block}`];
  return (term) => prefix + term + suffix;
}

export const termOf = (token: string): string =>
  token.slice(token.indexOf("_") + 1, token.lastIndexOf("!"));

/** The tokens of a range of terms. No term has a character below `"`, and `!` sorts before that. */
export function tokenRange(field: number, { from, to }: TermRange): TermRange {
  const bound = (term: string): string => `${field}_${term.replace(/[\0-!].*/s, '"')}`;
  return { from: bound(from), to: bound(to) };
}

/** The least string after a token that does not follow another token. */
export const afterToken = (token: string): string => `${token}!`;

export interface FulltextState {
  /** The last key that the backfill has indexed; null once it is complete. */
  indexedTo: number | null;
  readonly fields: readonly FieldStatistics[];
}

const stateKey = (id: number): string => `fulltext_${id}`;

/** @returns undefined if the record is missing or corrupt */
export function readIndexState(connection: Connection, id: number): FulltextState | undefined {
  const stored = connection
    .prepare("SELECT value FROM meta WHERE key = ?")
    .pluck()
    .get(stateKey(id));
  const [sum, text = ""] = String(stored).split(/ (.*)/s);
  return sum === String(crc32(text)) ? JSON.parse(text) : undefined;
}

/** The key and the value for the table `meta`. */
export function encodeIndexState(id: number, state: FulltextState): readonly [string, string] {
  const text = JSON.stringify(state);
  return [stateKey(id), `${crc32(text)} ${text}`];
}
