/** Why the input cannot be decoded. Callers translate the code into their own protocol's error. */
export type CsvErrorCode =
  | "unterminated_quote"
  | "stray_quote"
  | "stray_line_ending"
  | "stray_end_marker"
  | "record_too_long"
  | "wrong_delimiter"
  | "invalid_encoding"
  | "invalid_header";

/** Malformed input. The message starts with the line number, so it can follow a file name. */
export class CsvError extends Error {
  readonly code: CsvErrorCode;
  readonly line: number;
  override readonly name = "CsvError";

  constructor(code: CsvErrorCode, line: number, reason: string) {
    super(`line ${line} ${reason}`);
    this.code = code;
    this.line = line;
  }
}

/** Thrown by a source of text chunks, which does not know the line number; the decoder adds it. */
export class EncodingError extends Error {
  readonly lineOffset: number;

  /**
   * @param lineOffset - the number of line endings between the end of the last chunk that was
   * decoded and the invalid bytes
   */
  constructor(lineOffset: number, reason: string) {
    super(reason);
    this.lineOffset = lineOffset;
  }
}
