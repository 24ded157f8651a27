import type { TermRange } from "../postings.ts";

/** A parsed search string. `field` is -1 for a property that the index does not have. */
export type Query =
  | { readonly kind: "all" }
  | TermQuery
  | PhraseQuery
  | PatternQuery
  | FuzzyQuery
  | { readonly kind: "boost"; readonly query: Query; readonly factor: number }
  | { readonly kind: "boolean"; readonly clauses: readonly Clause[] };

export interface Clause {
  readonly occur: "should" | "must" | "not";
  readonly query: Query;
}

interface TermQuery {
  readonly kind: "term";
  readonly field: number;
  readonly term: string;
  /** The document frequency that weights the term, if not its own. */
  readonly matching?: number;
}

export interface PhraseQuery {
  readonly kind: "phrase";
  readonly field: number;
  readonly terms: readonly string[];
  /** The position of each term in the phrase. Stop words leave gaps. */
  readonly offsets: readonly number[];
  /** The distance by which the terms may be displaced. */
  readonly slop: number;
}

/** A prefix, wildcard, regular expression or range. Every matching document scores 1. */
export interface PatternQuery {
  readonly kind: "pattern";
  readonly field: number;
  readonly range: TermRange;
  /** Absent if every term in the range matches. */
  readonly accepts?: ((term: string) => boolean) | undefined;
}

export interface FuzzyQuery {
  readonly kind: "fuzzy";
  readonly field: number;
  /** At most 1, and undefined for a term that needs too many edits. */
  readonly similarity: (term: string) => number | undefined;
}

/** The search string is malformed or exceeds a limit. */
export class SearchSyntaxError extends Error {
  override readonly name = "SearchSyntaxError";
}
