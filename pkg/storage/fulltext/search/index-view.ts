import { compareUtf8 } from "../../../base/index.ts";
import type { Analyzer } from "../analysis/analyzers.ts";
import {
  type DocumentTexts,
  type FieldStatistics,
  LAST_CHARACTER,
  noPostings,
  type Postings,
  type PostingsSource,
  successor,
  type TermRange,
} from "../postings.ts";
import { encodeLength } from "./bm25.ts";
import type { Budget, Pausable } from "./budget.ts";

interface Posting {
  readonly key: number;
  /** Known only after the last term of the field. */
  norm: number;
  readonly positions: number[];
}

/** The part of a field that is held in memory. */
interface AddedField {
  readonly statistics: FieldStatistics;
  readonly keys: number[];
  readonly terms: Map<string, Posting[]>;
}

const POSTING_BYTES = 120;
const ITEM_BYTES = 12;

export const isInRange = (term: string, { from, to }: TermRange): boolean =>
  compareUtf8(from, term) <= 0 && compareUtf8(term, to) < 0;

/**
 * The index as one search sees it: the stored postings, without the documents that the transaction
 * has changed, and with documents that are not stored in the index. Statistics cover exactly these
 * documents, so scores equal those of an index that was built from them.
 */
export class IndexView {
  readonly #source: PostingsSource;
  readonly #budget: Budget;
  readonly #fields: readonly AddedField[];
  readonly #hidden = new Set<number>();
  readonly #added: number[] = [];

  constructor(source: PostingsSource, fieldCount: number, budget: Budget) {
    this.#source = source;
    this.#budget = budget;
    this.#fields = Array.from({ length: fieldCount }, (_, field) => ({
      statistics: { ...source.statistics(field) },
      keys: [],
      terms: new Map(),
    }));
  }

  /** Leaves out the stored version of a document. */
  hide(key: number): void {
    this.#budget.grow(4 * ITEM_BYTES);
    this.#hidden.add(key);
    for (const [field, length] of this.#source.lengths(key).entries())
      this.#count(field, length, -1);
  }

  isHidden(key: number): boolean {
    return this.#hidden.has(key);
  }

  /**
   * @param isWanted - only these terms are kept, and no others may be read later
   * @returns the number of characters that were analyzed
   */
  add(
    { key, texts }: DocumentTexts,
    analyzer: Analyzer,
    isWanted: (field: number, term: string) => boolean,
  ): number {
    if (texts.every(({ length }) => length === 0)) return 0;
    this.#budget.grow(ITEM_BYTES * (1 + texts.length));
    this.#added.push(key);
    let chars = 0;
    for (const [field, strings] of texts.entries()) {
      const { keys, terms } = this.#fields[field] as AddedField;
      const created: Posting[] = [];
      let position = -1;
      let length = 0;
      const onTerm = (term: string): void => {
        position += 1;
        if (term !== "") length += 1;
        if (term === "" || !isWanted(field, term)) return;
        const postings = terms.get(term) ?? [];
        if (postings.length === 0) terms.set(term, postings);
        if (postings.at(-1)?.key !== key) {
          this.#budget.grow(POSTING_BYTES + 2 * term.length);
          const posting = { key, norm: 0, positions: [] };
          postings.push(posting);
          created.push(posting);
        }
        this.#budget.grow(ITEM_BYTES);
        postings.at(-1)?.positions.push(position);
      };
      for (const text of strings) {
        analyzer.analyze(text, onTerm);
        chars += text.length;
      }
      for (const posting of created) posting.norm = encodeLength(length);
      this.#count(field, length, 1);
      if (length > 0) keys.push(key);
    }
    return chars;
  }

  statistics(field: number): FieldStatistics {
    return (this.#fields[field] as AddedField).statistics;
  }

  /** The postings of one term, in key order. */
  *postings(field: number, term: string, withPositions: boolean): Pausable<Postings> {
    const pages: Postings[] = [];
    const range = { from: term, to: successor(term) };
    for (const page of this.#source.postings(field, range, withPositions)) {
      // Joining the pages copies them.
      this.#budget.grow(16 * (3 * page.keys.length + page.positions.length));
      if (pages.push(page) > 1) yield null;
    }
    const stored = joinPages(pages);
    const added = this.#fields[field]?.terms.get(term) ?? [];
    if (added.length === 0 && this.#hidden.size === 0) return stored;
    return this.#overlay(stored, added, withPositions);
  }

  /** Pages of the keys of the documents that have a term in the range. Keys may repeat. */
  *keysInRange(field: number, range: TermRange): Iterable<readonly number[]> {
    const added = this.#fields[field] as AddedField;
    if (range.from === "" && range.to === LAST_CHARACTER) {
      for (const keys of this.#source.documents(field)) yield this.#visible(keys);
      yield added.keys;
      return;
    }
    yield* this.storedKeys(field, range);
    yield* this.addedKeys(field, (term) => isInRange(term, range));
  }

  *storedKeys(field: number, range: TermRange): Iterable<readonly number[]> {
    for (const { keys } of this.#source.postings(field, range, false)) yield this.#visible(keys);
  }

  *addedKeys(field: number, accepts: (term: string) => boolean): Iterable<readonly number[]> {
    for (const [term, postings] of this.#fields[field]?.terms ?? [])
      if (accepts(term)) yield postings.map(({ key }) => key);
  }

  *allKeys(): Iterable<readonly number[]> {
    for (const keys of this.#source.documents(undefined)) yield this.#visible(keys);
    yield this.#added;
  }

  /** Includes terms that only hidden documents contain. */
  storedTerms(field: number, range: TermRange): Iterable<readonly string[]> {
    return this.#source.terms(field, range);
  }

  addedTerms(field: number): readonly string[] {
    return [...(this.#fields[field]?.terms.keys() ?? [])];
  }

  #count(field: number, length: number, sign: 1 | -1): void {
    const statistics = this.statistics(field);
    if (length > 0) statistics.documents += sign;
    statistics.length += sign * length;
  }

  #visible(keys: readonly number[]): readonly number[] {
    return this.#hidden.size === 0 ? keys : keys.filter((key) => !this.#hidden.has(key));
  }

  #overlay(stored: Postings, added: Posting[], withPositions: boolean): Postings {
    const merged = noPostings();
    const append = ({ key, norm, positions }: Posting, frequency = positions.length): void => {
      merged.keys.push(key);
      merged.norms.push(norm);
      merged.frequencies.push(frequency);
      if (withPositions) for (const position of positions) merged.positions.push(position);
    };
    added.sort((one, other) => one.key - other.key);
    let next = 0;
    let first = 0;
    for (const [at, key] of stored.keys.entries()) {
      for (; (added[next]?.key ?? Infinity) < key; next += 1) append(added[next] as Posting);
      const frequency = stored.frequencies[at] as number;
      const positions = stored.positions.slice(first, first + frequency);
      first += frequency;
      if (!this.#hidden.has(key))
        append({ key, norm: stored.norms[at] as number, positions }, frequency);
    }
    for (const posting of added.slice(next)) append(posting);
    return merged;
  }
}

function joinPages(pages: readonly Postings[]): Postings {
  if (pages.length <= 1) return pages[0] ?? noPostings();
  const column = (name: keyof Postings): number[] =>
    ([] as number[]).concat(...pages.map((page) => page[name]));
  return {
    keys: column("keys"),
    frequencies: column("frequencies"),
    norms: column("norms"),
    positions: column("positions"),
  };
}
