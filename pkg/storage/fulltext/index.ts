/**
 * Full-text search with the results of Lucene: analyzers, the classic query syntax and BM25 scores.
 * The package is pure. Storage keeps the postings, and the Cypher procedures run the searches.
 */

export {
  ANALYZERS,
  type Analyzer,
  termsOf,
  textsOf,
} from "./analysis/analyzers.js";
export {
  type DocumentTexts,
  type FieldStatistics,
  noPostings,
  type Postings,
  type PostingsSource,
  type TermRange,
} from "./postings.js";
export { parseQuery } from "./query/parser.js";
export { SearchSyntaxError } from "./query/query.js";
export { encodeLength, NORMS } from "./search/bm25.js";
export { search } from "./search/search.js";
