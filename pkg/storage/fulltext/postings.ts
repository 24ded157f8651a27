/**
 * What a search reads from a stored index. A document is a node or a relationship, identified by its
 * local key. A field is a property, identified by its position in the index's definition.
 */

/** From `from` up to but excluding `to`, in the order of UTF-8 bytes. */
export interface TermRange {
  readonly from: string;
  readonly to: string;
}

/** Sorts after every term. */
export const LAST_CHARACTER = "\u{10ffff}";

export const prefixRange = (prefix: string): TermRange => ({
  from: prefix,
  to: prefix + LAST_CHARACTER,
});

/** The least string that sorts after `term`. */
export const successor = (term: string): string => `${term}\0`;

/** The documents that contain a term, as parallel arrays. */
export interface Postings {
  readonly keys: number[];
  readonly frequencies: number[];
  /** The length of the field in each document, as `encodeLength` returns it. */
  readonly norms: number[];
  /** The ascending positions in each document, one document after the other. Only if requested. */
  readonly positions: number[];
}

export const noPostings = (): Postings => ({ keys: [], frequencies: [], norms: [], positions: [] });

export interface FieldStatistics {
  /** The documents with at least one term in the field. */
  documents: number;
  /** The sum of their lengths. */
  length: number;
}

/** The indexed strings of one document, by field. */
export interface DocumentTexts {
  readonly key: number;
  readonly texts: readonly (readonly string[])[];
}

/**
 * A snapshot of one index. Each iterable reads one page of bounded size per step, and may be
 * abandoned or suspended between steps.
 */
export interface PostingsSource {
  statistics(field: number): FieldStatistics;
  /** The length of each field of a document; 0 if it is not indexed. */
  lengths(key: number): readonly number[];
  /** The postings of all terms in the range, ordered by term and then by key. */
  postings(field: number, range: TermRange, withPositions: boolean): Iterable<Postings>;
  /** The distinct terms in the range, ascending. */
  terms(field: number, range: TermRange): Iterable<readonly string[]>;
  /** The keys of the documents with a term in the field, or of all documents. Keys may repeat. */
  documents(field: number | undefined): Iterable<readonly number[]>;
  /** The documents that the backfill has not reached, and that the other methods therefore omit. */
  unindexed(): Iterable<readonly DocumentTexts[]>;
}
