/**
 * Expands fuzzy terms, flattens nested alternatives and merges equal clauses, so that each term of a
 * long question is read once. The steps have Lucene's order, because scores depend on it: a word that
 * both a fuzzy term and another clause match gets the document frequency of the first of them.
 */

import { compareUtf8 } from "../../../base/index.ts";
import { FULLTEXT_LIMITS } from "../limits.ts";
import { prefixRange } from "../postings.ts";
import type { Clause, FuzzyQuery, Query } from "../query/query.ts";
import type { Budget, Pausable } from "./budget.ts";
import type { IndexView } from "./index-view.ts";

const CANDIDATE_BYTES = 200;

export class Rewriter {
  readonly #index: IndexView;
  readonly #budget: Budget;
  /** Equal queries have the same number. */
  readonly #numbers = new Map<Query | string, number>();

  constructor(index: IndexView, budget: Budget) {
    this.#index = index;
    this.#budget = budget;
  }

  /** The result has no fuzzy terms. */
  *rewrite(query: Query): Pausable<Query> {
    if (query.kind === "fuzzy") return yield* this.#expand(query);
    if (query.kind === "boost") return boosted(yield* this.rewrite(query.query), query.factor);
    if (query.kind !== "boolean") return query;
    const clauses: Clause[] = [];
    for (const { occur, query: part } of query.clauses)
      clauses.push({ occur, query: yield* this.rewrite(part) });
    const flat = this.#mergeEqual(clauses).flatMap((clause) =>
      clause.occur === "should" && isAlternatives(clause.query) ? clause.query.clauses : clause,
    );
    if (this.#budget.isDue(10 * flat.length)) yield null;
    return combined(this.#mergeEqual(flat));
  }

  #mergeEqual(clauses: readonly Clause[]): readonly Clause[] {
    const merged = new Map<string, { readonly clause: Clause; factor: number }>();
    for (const { occur, query } of clauses) {
      const [inner, factor] = isScaled(query) ? [query.query, query.factor] : [query, 1];
      const key = occur + this.#numberOf(inner);
      const first = merged.get(key) ?? { clause: { occur, query: inner }, factor: 0 };
      first.factor += factor;
      merged.set(key, first);
    }
    return [...merged.values()].map(({ clause: { occur, query }, factor }) => ({
      occur,
      query: boosted(query, factor),
    }));
  }

  #numberOf(query: Query): number {
    const numbers = this.#numbers;
    let number = numbers.get(query);
    if (number === undefined) {
      const key = this.#describe(query) ?? query;
      number = numbers.get(key) ?? numbers.size;
      numbers.set(key, number).set(query, number);
    }
    return number;
  }

  /** @returns undefined for a query that equals only itself */
  #describe(query: Query): string | undefined {
    if (query.kind === "term") return `${query.field}:${query.term}`;
    if (query.kind === "phrase") return JSON.stringify(query);
    if (query.kind === "boost") return `${this.#numberOf(query.query)}^${query.factor}`;
    if (query.kind !== "boolean") return undefined;
    return query.clauses
      .map((clause) => clause.occur + this.#numberOf(clause.query))
      .sort()
      .join();
  }

  /**
   * The most similar terms. All are weighted with the document frequency of the most common one, so
   * that a rare misspelling does not outrank the intended word.
   */
  *#expand(query: FuzzyQuery): Pausable<Query> {
    const { field } = query;
    const budget = this.#budget;
    const before = budget.bytes;
    const chosen: (readonly [term: string, similarity: number])[] = [];
    let matching = 0;
    for (const candidate of field < 0 ? [] : yield* this.#similarTerms(query)) {
      const held = budget.bytes;
      const { length } = (yield* this.#index.postings(field, candidate[0], false)).keys;
      budget.shrinkTo(held);
      matching = Math.max(matching, length);
      if (length > 0 && chosen.push(candidate) === FULLTEXT_LIMITS.fuzzyTermsMax) break;
      yield null;
    }
    budget.shrinkTo(before + CANDIDATE_BYTES * chosen.length);
    return combined(
      chosen.map(([term, similarity]) => ({
        occur: "should",
        query: boosted({ kind: "term", field, term, matching }, Math.max(0, similarity)),
      })),
    );
  }

  /** By descending similarity, and then by term. */
  *#similarTerms({ field, similarity }: FuzzyQuery): Pausable<readonly [string, number][]> {
    const found = new Map<string, number>();
    const collect = (terms: readonly string[]): void => {
      for (const term of terms) {
        const value = similarity(term);
        if (value === undefined) continue;
        this.#budget.grow(CANDIDATE_BYTES);
        found.set(term, value);
      }
    };
    for (const terms of this.#index.storedTerms(field, prefixRange(""))) {
      collect(terms);
      yield null;
    }
    collect(this.#index.addedTerms(field));
    return [...found].sort((one, other) => other[1] - one[1] || compareUtf8(one[0], other[0]));
  }
}

function isAlternatives(query: Query): query is Query & { readonly kind: "boolean" } {
  return query.kind === "boolean" && query.clauses.every(({ occur }) => occur === "should");
}

/** A clause with a boost of 0 only selects, and is never merged with one that scores. */
function isScaled(query: Query): query is Query & { readonly kind: "boost" } {
  return query.kind === "boost" && query.factor !== 0;
}

function boosted(query: Query, factor: number): Query {
  if (isScaled(query)) return boosted(query.query, query.factor * factor);
  return factor === 1 ? query : { kind: "boost", query, factor };
}

function combined(clauses: readonly Clause[]): Query {
  const [only] = clauses;
  if (only !== undefined && clauses.length === 1 && only.occur !== "not") return only.query;
  return { kind: "boolean", clauses };
}
