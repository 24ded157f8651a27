import type { Analyzer } from "../analysis/analyzers.ts";
import type { DocumentTexts, PostingsSource } from "../postings.ts";
import type { Query } from "../query/query.ts";
import { Budget, type Pausable, type SearchHost } from "./budget.ts";
import { Evaluator } from "./evaluator.ts";
import { IndexView, isInRange } from "./index-view.ts";
import { type Hit, rank } from "./ranking.ts";
import { Rewriter } from "./rewrite.ts";

export interface SearchTarget {
  readonly source: PostingsSource;
  readonly fieldCount: number;
  /** The analyzer of the index, which may differ from that of the query. */
  readonly analyzer: Analyzer;
  /**
   * The documents that the transaction has created, with negative keys, or changed. One that the
   * index no longer covers has no texts.
   */
  readonly written: Iterable<DocumentTexts>;
}

/** The characters that are analyzed between two pauses. */
const CHARS_PER_PAUSE = 50_000;
/** What a document counts as besides its text. */
const DOCUMENT_CHARS = 200;

/**
 * Yields the matching documents, best first, and null wherever the caller may pause. The index is
 * not read after the first hit.
 */
export function* search(
  query: Query,
  target: SearchTarget,
  host: SearchHost,
): Generator<Hit | null, void, void> {
  const budget = new Budget(host);
  try {
    const index = yield* openView(query, target, budget);
    const rewritten = yield* new Rewriter(index, budget).rewrite(query);
    const matches = yield* new Evaluator(index, budget).evaluate(rewritten, 1);
    budget.shrinkTo(matches.bytes);
    yield* rank(matches);
  } finally {
    budget.shrinkTo(0);
  }
}

function* openView(query: Query, target: SearchTarget, budget: Budget): Pausable<IndexView> {
  const { source, analyzer } = target;
  const index = new IndexView(source, target.fieldCount, budget);
  let isWanted: ReturnType<typeof termFilter> | undefined;
  let chars = 0;
  for (const document of target.written) {
    isWanted ??= termFilter(query, budget);
    if (document.key > 0) index.hide(document.key);
    chars += DOCUMENT_CHARS + index.add(document, analyzer, isWanted);
    if (chars < CHARS_PER_PAUSE) continue;
    chars = 0;
    yield null;
  }
  for (const page of source.unindexed()) {
    isWanted ??= termFilter(query, budget);
    for (const document of page)
      if (!index.isHidden(document.key)) index.add(document, analyzer, isWanted);
    yield null;
  }
  return index;
}

/** Whether the query may read a term. */
function termFilter(root: Query, budget: Budget): (field: number, term: string) => boolean {
  const terms = new Set<string>();
  const tests: ((field: number, term: string) => boolean)[] = [];
  const visit = (query: Query): void => {
    if (query.kind === "boolean") for (const clause of query.clauses) visit(clause.query);
    else if (query.kind === "boost") visit(query.query);
    else if (query.kind === "term") terms.add(query.term);
    else if (query.kind === "phrase") for (const term of query.terms) terms.add(term);
    else if (query.kind === "fuzzy")
      tests.push((field, term) => field === query.field && query.similarity(term) !== undefined);
    else if (query.kind === "pattern")
      tests.push(
        (field, term) =>
          field === query.field && isInRange(term, query.range) && query.accepts?.(term) !== false,
      );
  };
  visit(root);
  return (field, term) => {
    budget.step(1 + tests.length);
    return terms.has(term) || (tests.length > 0 && tests.some((test) => test(field, term)));
  };
}
