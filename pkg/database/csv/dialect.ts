/**
 * The format of delimited input. In every dialect, the delimiter and the quote are single UTF-16
 * code units.
 */
export type Dialect = FileCsv | PostgresCsv | PostgresText;

/**
 * RFC 4180 as spreadsheets and people write it, for `LOAD CSV`. A quote opens a field only at its start,
 * blanks around a quoted field are ignored, an unquoted empty field is null, and records without a value
 * are skipped.
 */
export interface FileCsv {
  readonly kind: "file-csv";
  /**
   * Defaults to the delimiter that a leading `sep=` line names, or else to a comma. In the latter
   * case, a first record that seems to use another delimiter is an error.
   */
  readonly delimiter?: string | undefined;
  /** Defaults to the double quote. The empty string disables quoting. */
  readonly quote?: string | undefined;
  /** Also yields the records without a value. */
  readonly keepsEmptyRecords?: boolean | undefined;
  /**
   * Maximum record length in characters. Bounds the memory that an unterminated quote can consume.
   */
  readonly recordCharsMax: number;
}

/** The `csv` format of PostgreSQL's COPY: quoted sections may start anywhere in a field. */
export interface PostgresCsv {
  readonly kind: "postgres-csv";
  readonly delimiter: string;
  readonly quote: string;
  /** Inside quotes, makes a following quote or escape character literal. Defaults to the quote. */
  readonly escape?: string | undefined;
  /** An unquoted field with this text is null. */
  readonly nullString: string;
}

/** The `text` format of PostgreSQL's COPY: backslash escapes and no quotes. */
export interface PostgresText {
  readonly kind: "postgres-text";
  readonly delimiter: string;
  /**
   * The text that represents null. It is compared with a field before the field's escapes are
   * decoded.
   */
  readonly nullString: string;
  /**
   * Decodes consecutive octal and hexadecimal escapes, which are bytes in the server's encoding.
   */
  readonly decodeByteEscapes: (escapes: string, line: number) => string;
}
