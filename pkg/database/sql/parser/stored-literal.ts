/** The place of a string literal in the text of a default, a check or a view. */
export interface StoredLiteral {
  readonly source: string;
  readonly position: number;
}
