import { type Analyzer, termsOf } from "../analysis/analyzers.ts";
import { FULLTEXT_LIMITS } from "../limits.ts";
import { LAST_CHARACTER, prefixRange, successor } from "../postings.ts";
import { similarityTo } from "./edit-distance.ts";
import { type PatternQuery, type Query, SearchSyntaxError } from "./query.ts";
import { compileRegexp } from "./regexp.ts";
import { Automata } from "./regexp-automata.ts";
import { compileWildcard } from "./wildcard.ts";

export interface Bound {
  readonly term: string;
  readonly isIncluded: boolean;
}

const anyOf = (queries: readonly Query[]): Query => ({
  kind: "boolean",
  clauses: queries.map((query) => ({ occur: "should", query })),
});

/** Analyzes the leaves of a search string. A leaf without a field name searches every field. */
export class QueryBuilder {
  readonly #fields: readonly string[];
  readonly #analyzer: Analyzer;
  #automata: Automata | undefined;
  #terms = 0;

  constructor(fields: readonly string[], analyzer: Analyzer) {
    this.#fields = fields;
    this.#analyzer = analyzer;
  }

  /** Unquoted text matches any of its terms. */
  words(name: string | undefined, text: string): Query | undefined {
    const queries = termsOf(this.#analyzer, text)
      .filter((term) => term !== "")
      .map((term) => this.#inFields(name, (field) => ({ kind: "term", field, term })));
    return queries.length > 1 ? anyOf(queries) : queries[0];
  }

  phrase(name: string | undefined, text: string, slop: number): Query | undefined {
    const all = termsOf(this.#analyzer, text);
    const terms = all.filter((term) => term !== "");
    const offsets = all.flatMap((term, offset) => (term === "" ? [] : offset));
    const [term] = terms;
    if (term === undefined) return undefined;
    if (terms.length === 1) return this.#inFields(name, (field) => ({ kind: "term", field, term }));
    const phrase = (field: number): Query => ({ kind: "phrase", field, terms, offsets, slop });
    return this.#inFields(name, phrase, terms.length);
  }

  prefix(name: string | undefined, text: string): Query {
    return this.#pattern(name, { range: prefixRange(this.#analyzer.normalize(text)) });
  }

  /** @param text - with its backslashes */
  wildcard(name: string | undefined, text: string): Query {
    if (name === "*" && text === "*") return { kind: "all" };
    return this.#pattern(name, compileWildcard(text, this.#analyzer));
  }

  regexp(name: string | undefined, text: string): Query {
    this.#automata ??= new Automata();
    const accepts = compileRegexp(this.#analyzer.normalize(text), this.#automata);
    return this.#pattern(name, { range: prefixRange(""), accepts });
  }

  fuzzy(name: string | undefined, text: string, edits: number): Query {
    const term = this.#analyzer.normalize(text);
    if (edits === 0) return this.#inFields(name, (field) => ({ kind: "term", field, term }));
    const similarity = similarityTo(term, edits);
    return this.#inFields(name, (field) => ({ kind: "fuzzy", field, similarity }));
  }

  range(name: string | undefined, lower: Bound | undefined, upper: Bound | undefined): Query {
    const limit = (bound: Bound, isAfter: boolean): string => {
      const term = this.#analyzer.normalize(bound.term);
      return isAfter ? successor(term) : term;
    };
    const from = lower === undefined ? "" : limit(lower, !lower.isIncluded);
    const to = upper === undefined ? LAST_CHARACTER : limit(upper, upper.isIncluded);
    return this.#pattern(name, { range: { from, to } });
  }

  #pattern(name: string | undefined, terms: Pick<PatternQuery, "range" | "accepts">): Query {
    return this.#inFields(name, (field) => ({ kind: "pattern", field, ...terms }));
  }

  #inFields(name: string | undefined, build: (field: number) => Query, terms = 1): Query {
    const { queryTermsMax } = FULLTEXT_LIMITS;
    this.#terms += terms * (name === undefined ? this.#fields.length : 1);
    if (this.#terms > queryTermsMax)
      throw new SearchSyntaxError(`it has more than ${queryTermsMax} terms over all properties`);
    if (name !== undefined) return build(this.#fields.indexOf(name));
    return anyOf(this.#fields.map((_, field) => build(field)));
  }
}
