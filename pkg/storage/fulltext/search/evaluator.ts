import { InvariantViolation } from "../../../base/index.ts";
import { type Postings, successor } from "../postings.ts";
import type { Clause, PatternQuery, PhraseQuery, Query } from "../query/query.ts";
import { inverseFrequency, saturation } from "./bm25.ts";
import type { Budget, Pausable } from "./budget.ts";
import { type IndexView, isInRange } from "./index-view.ts";
import {
  DIFFERENCE,
  INTERSECTION,
  type Join,
  KeyCollector,
  Matches,
  merge,
  OPTIONAL,
  UNION,
} from "./matches.ts";
import { PhraseMatcher } from "./phrase.ts";

/** The cost of one read from the stored index, in the steps that `Budget` counts. */
const READ_STEPS = 1_000;

/** Evaluates a rewritten query one clause at a time, and merges the clauses' matches in key order. */
export class Evaluator {
  readonly #index: IndexView;
  readonly #budget: Budget;

  constructor(index: IndexView, budget: Budget) {
    this.#index = index;
    this.#budget = budget;
  }

  /** Only the result stays counted in the budget. */
  *evaluate(query: Query, boost: number): Pausable<Matches> {
    const budget = this.#budget;
    const before = budget.bytes;
    const matches = yield* this.#dispatch(query, boost);
    budget.shrinkTo(before + matches.bytes);
    if (budget.isDue(READ_STEPS + matches.length)) yield null;
    return matches;
  }

  *#dispatch(query: Query, boost: number): Pausable<Matches> {
    if ("field" in query && query.field < 0) return new Matches(0, this.#budget);
    switch (query.kind) {
      case "all":
        return yield* this.#constant(this.#index.allKeys(), boost);
      case "term": {
        const postings = yield* this.#index.postings(query.field, query.term, false);
        return this.#score(query.field, postings, query.matching ?? postings.keys.length, boost);
      }
      case "phrase":
        return yield* this.#phrase(query, boost);
      case "pattern":
        return yield* this.#constant(this.#patternKeys(query), boost);
      case "fuzzy":
        throw new InvariantViolation("fuzzy terms are expanded before the evaluation");
      case "boost":
        return yield* this.#dispatch(query.query, boost * query.factor);
      case "boolean":
        return yield* this.#boolean(query.clauses, boost);
    }
  }

  /** Optional clauses select documents only if no clause is required. */
  *#boolean(clauses: readonly Clause[], boost: number): Pausable<Matches> {
    const budget = this.#budget;
    const before = budget.bytes;
    const hasRequired = clauses.some(({ occur }) => occur === "must");
    const joins: readonly (readonly [Clause["occur"], Join])[] = [
      ["must", INTERSECTION],
      ["should", hasRequired ? OPTIONAL : UNION],
      ["not", DIFFERENCE],
    ];
    let result: Matches | undefined;
    for (const [wanted, join] of joins) {
      for (const { occur, query } of clauses) {
        if (occur !== wanted) continue;
        if (result === undefined && occur === "not") break;
        if (result?.length === 0 && join !== UNION) return result;
        const matches = yield* this.evaluate(query, boost);
        result = result === undefined ? matches : merge(result, matches, join, budget);
        budget.shrinkTo(before + result.bytes);
        if (budget.isDue(result.length)) yield null;
      }
    }
    return result ?? new Matches(0, budget);
  }

  #score(field: number, postings: Postings, matching: number, boost: number): Matches {
    const { keys, frequencies, norms } = postings;
    const statistics = this.#index.statistics(field);
    const weight = boost * inverseFrequency(statistics, matching);
    const matches = new Matches(keys.length, this.#budget);
    for (let at = 0; at < keys.length; at += 1) {
      const score = saturation(statistics, frequencies[at] as number, norms[at] as number);
      matches.add(keys[at] as number, weight * score);
    }
    return matches;
  }

  *#phrase(query: PhraseQuery, boost: number): Pausable<Matches> {
    const { field, terms } = query;
    const statistics = this.#index.statistics(field);
    const byTerm = new Map<string, Postings>();
    let weight = 0;
    for (const term of terms) {
      const postings = byTerm.get(term) ?? (yield* this.#index.postings(field, term, true));
      if (postings.keys.length === 0) return new Matches(0, this.#budget);
      byTerm.set(term, postings);
      weight += boost * inverseFrequency(statistics, postings.keys.length);
      if (this.#budget.isDue(READ_STEPS + postings.positions.length)) yield null;
    }
    const { keys, norms } = [...byTerm.values()].reduce((rarest, other) =>
      other.keys.length < rarest.keys.length ? other : rarest,
    );
    const matcher = new PhraseMatcher(query, byTerm, this.#budget);
    const matches = new Matches(keys.length, this.#budget);
    for (const [at, key] of keys.entries()) {
      const frequency = matcher.frequency(key);
      if (frequency > 0)
        matches.add(key, weight * saturation(statistics, frequency, norms[at] as number));
    }
    return matches;
  }

  *#constant(pages: Iterable<readonly number[]>, score: number): Pausable<Matches> {
    const collector = new KeyCollector(this.#budget);
    for (const keys of pages) {
      collector.add(keys);
      yield null;
    }
    return collector.toMatches(score);
  }

  /** Each run of consecutive matching terms is read as one range. */
  *#patternKeys({ field, range, accepts }: PatternQuery): Iterable<readonly number[]> {
    const index = this.#index;
    if (accepts === undefined) return yield* index.keysInRange(field, range);
    for (const terms of index.storedTerms(field, range)) {
      for (let at = 0; at < terms.length; at += 1) {
        const first = at;
        while (at < terms.length && accepts(terms[at] as string)) at += 1;
        if (at === first) continue;
        const [from, last] = [terms[first] as string, terms[at - 1] as string];
        yield* index.storedKeys(field, { from, to: successor(last) });
      }
      yield [];
    }
    yield* index.addedKeys(field, (term) => isInRange(term, range) && accepts(term));
  }
}
