/**
 * Full-text search with the results of Lucene: analyzers, the classic query syntax and BM25 scores.
 * The package is pure. Storage keeps the postings, and the Cypher procedures run the searches.
 */

export {
  ANALYZERS,
  type Analyzer,
  termsOf,
  textsOf,
} from "./analysis/analyzers.ts";
export {
  type DocumentTexts,
  type FieldStatistics,
  noPostings,
  type Postings,
  type PostingsSource,
  type TermRange,
} from "./postings.ts";
export { parseQuery } from "./query/parser.ts";
export { SearchSyntaxError } from "./query/query.ts";
export { encodeLength, NORMS } from "./search/bm25.ts";
export { search } from "./search/search.ts";
