/** Limits of a full-text search string. None is configurable. */
export const FULLTEXT_LIMITS = {
  /** Characters of a search string. */
  queryCharsMax: 100_000,
  /** Terms of a search string, each counted once per property that it searches. */
  queryTermsMax: 20_000,
  /** Nesting depth of parentheses in a search string or a regular expression. */
  queryDepthMax: 100,
  /** Characters of a regular expression. */
  regexpCharsMax: 1_000,
  /** Size of the automaton of a regular expression, in states and their operands. */
  regexpSizeMax: 200_000,
  /** The most similar terms that a fuzzy term matches in one property, as in Lucene. */
  fuzzyTermsMax: 50,
} as const;
