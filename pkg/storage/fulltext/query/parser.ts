/** Lucene's classic query syntax, with OR as the default operator and leading wildcards allowed. */

import type { Analyzer } from "../analysis/analyzers.ts";
import { FULLTEXT_LIMITS } from "../limits.ts";
import { lex, removeEscapes, syntaxError, type Token, type TokenKind } from "./lexer.ts";
import { type Clause, type Query, SearchSyntaxError } from "./query.ts";
import { type Bound, QueryBuilder } from "./query-builder.ts";

/** Undefined stands for every property of the index. */
type Field = string | undefined;

/** These bind to the preceding term, which is therefore a clause of its own. */
const BINDING: readonly TokenKind[] = [":", "*", "fuzzy", "boost", "and", "or"];
const SINGLE_TERMS: readonly TokenKind[] = ["term", "*", "prefix", "wildcard", "regexp", "bare"];
/** What Java's `Float.parseFloat` accepts, apart from hexadecimal and non-finite numbers. */
const FLOAT = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?[fd]?$/i;
const EDITS_DEFAULT = 2;

/**
 * @param fields - the properties of the index
 * @returns undefined if nothing remains to be searched, as with stop words only
 * @throws SearchSyntaxError
 */
export function parseQuery(
  text: string,
  fields: readonly string[],
  analyzer: Analyzer,
): Query | undefined {
  const { queryCharsMax } = FULLTEXT_LIMITS;
  if (text.length > queryCharsMax)
    throw new SearchSyntaxError(`it is longer than ${queryCharsMax} characters`);
  return new Parser(lex(text), new QueryBuilder(fields, analyzer)).parse();
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #builder: QueryBuilder;
  #at = 0;

  constructor(tokens: readonly Token[], builder: QueryBuilder) {
    this.#tokens = tokens;
    this.#builder = builder;
  }

  parse(): Query | undefined {
    const query = this.#group(undefined, 0);
    this.#expect("the end", "end");
    return query;
  }

  /** Operators have no precedence: AND makes both of its neighbours required. */
  #group(field: Field, depth: number): Query | undefined {
    const clauses: Clause[] = [];
    const start = this.#at;
    do {
      if (this.#isFreeTerm(1) && this.#peek().kind === "term") {
        this.#addWords(field, clauses);
        continue;
      }
      const isAnd = this.#at > start && this.#take("and", "or")?.kind === "and";
      const modifier = this.#take("+", "-", "not")?.kind;
      const query = this.#clause(field, depth);
      const last = clauses.at(-1);
      if (isAnd && last?.occur === "should")
        clauses[clauses.length - 1] = { occur: "must", query: last.query };
      const positive = isAnd || modifier === "+" ? "must" : "should";
      const occur = modifier === "-" || modifier === "not" ? "not" : positive;
      if (query !== undefined) clauses.push({ occur, query });
    } while (this.#peek().kind !== ")" && this.#peek().kind !== "end");
    return clauses.length === 0 ? undefined : { kind: "boolean", clauses };
  }

  #isFreeTerm(ahead: number): boolean {
    return this.#peek(ahead).kind === "term" && !BINDING.includes(this.#peek(ahead + 1).kind);
  }

  /** Consecutive words without operators are analyzed together. */
  #addWords(field: Field, clauses: Clause[]): void {
    const words: string[] = [];
    do {
      const { text, at } = this.#expect("a term", "term");
      words.push(removeEscapes(text, at));
    } while (this.#isFreeTerm(0));
    const query = this.#builder.words(field, words.join(" "));
    if (query?.kind === "boolean") for (const clause of query.clauses) clauses.push(clause);
    else if (query !== undefined) clauses.push({ occur: "should", query });
  }

  #clause(outer: Field, depth: number): Query | undefined {
    let field = outer;
    const name = this.#peek(1).kind === ":" ? this.#take("term", "*") : undefined;
    if (name !== undefined) {
      field = removeEscapes(name.text, name.at);
      this.#take(":");
    }
    const open = this.#take("(", "range start");
    if (open === undefined) return this.#term(field);
    if (open.kind === "range start") return boosted(this.#range(field, open), this.#take("boost"));
    if (depth >= FULLTEXT_LIMITS.queryDepthMax)
      throw syntaxError(`more than ${depth} nested parentheses`, open.at);
    const query = this.#group(field, depth + 1);
    this.#expect("a closing parenthesis", ")");
    return boosted(query, this.#take("boost"));
  }

  #term(field: Field): Query | undefined {
    const token = this.#expect("a term", "quoted", ...SINGLE_TERMS);
    const early = this.#take("boost");
    const tilde = this.#take("fuzzy");
    return boosted(this.#leaf(field, token, tilde), early ?? this.#take("boost"));
  }

  #leaf(field: Field, { kind, text, at }: Token, tilde: Token | undefined): Query | undefined {
    const builder = this.#builder;
    const plain = removeEscapes(kind === "bare" ? text.charAt(0) : text, at);
    if (kind === "*" || kind === "wildcard") return builder.wildcard(field, text);
    if (kind === "prefix") return builder.prefix(field, plain.slice(0, -1));
    if (kind === "regexp") return builder.regexp(field, text.slice(1, -1));
    if (kind === "quoted")
      return builder.phrase(field, plain.slice(1, -1), Math.trunc(distanceOf(tilde) ?? 0));
    if (tilde === undefined) return builder.words(field, plain);
    const distance = distanceOf(tilde) ?? EDITS_DEFAULT;
    if (distance >= 1 && !Number.isInteger(distance))
      throw syntaxError("the edit distance must be an integer", tilde.at);
    // A fraction is the least similarity.
    const edits = distance > 0 && distance < 1 ? (1 - distance) * [...plain].length : distance;
    return builder.fuzzy(field, plain, Math.min(Math.trunc(edits), EDITS_DEFAULT));
  }

  #range(field: Field, open: Token): Query | undefined {
    const lower = this.#bound();
    this.#expect("TO", "to");
    const upper = this.#bound();
    const close = this.#expect("] or }", "range end");
    const toBound = (term: string | undefined, isIncluded: boolean): Bound | undefined =>
      term === undefined ? undefined : { term, isIncluded };
    return this.#builder.range(
      field,
      toBound(lower, open.text === "["),
      toBound(upper, close.text === "]"),
    );
  }

  #bound(): string | undefined {
    const { kind, text, at } = this.#expect("a bound", "bound", "quoted bound", "to");
    if (text === "*") return undefined;
    return removeEscapes(kind === "quoted bound" ? text.slice(1, -1) : text, at);
  }

  #peek(ahead = 0): Token {
    return (this.#tokens[this.#at + ahead] ?? this.#tokens.at(-1)) as Token;
  }

  #take(...kinds: readonly TokenKind[]): Token | undefined {
    return kinds.includes(this.#peek().kind) ? this.#tokens[this.#at++] : undefined;
  }

  #expect(expected: string, ...kinds: readonly TokenKind[]): Token {
    const token = this.#take(...kinds);
    if (token !== undefined) return token;
    const { kind, text, at } = this.#peek();
    const found = kind === "end" ? "the end" : `'${text.slice(0, 40)}'`;
    throw syntaxError(`expected ${expected} but found ${found}`, at);
  }
}

/** The number after `~`. Like Lucene, ignores anything else. */
function distanceOf(tilde: Token | undefined): number | undefined {
  if (tilde === undefined || !FLOAT.test(tilde.text.slice(1))) return undefined;
  const distance = Math.fround(Number.parseFloat(tilde.text.slice(1)));
  if (distance < 0) throw syntaxError("the distance must not be negative", tilde.at);
  return distance;
}

function boosted(query: Query | undefined, boost: Token | undefined): Query | undefined {
  if (query === undefined || boost === undefined) return query;
  const factor = Math.fround(Number(boost.text.slice(1)));
  if (!Number.isFinite(factor)) throw syntaxError("the boost is too large", boost.at);
  return { kind: "boost", query, factor };
}
