export interface SqlErrorDetails {
  /** Character position in the statement, from 1. */
  readonly position?: number | undefined;
  readonly detail?: string | undefined;
  readonly hint?: string | undefined;
  /** Where the error occurred, such as the line and column of COPY's input. */
  readonly context?: string | undefined;
  /**
   * `schema`, `table`, `column` and `constraint` identify a violated constraint, so that clients
   * need not parse the message.
   */
  readonly schema?: string | undefined;
  readonly table?: string | undefined;
  readonly column?: string | undefined;
  readonly constraint?: string | undefined;
}

/** An error with PostgreSQL's SQLSTATE as its `code`. Unsupported features use `0A000`. */
export class SqlError extends Error {
  readonly code: string;
  readonly details: SqlErrorDetails;
  override readonly name = "SqlError";
  constructor(code: string, message: string, details: SqlErrorDetails = {}) {
    super(message);
    this.code = code;
    this.details = details;
  }
}

/**
 * Creates the `0A000` error for an unsupported feature.
 * @param what - the feature, as a noun such as "GROUPING SETS"
 */
export function unsupported(what: string, position?: number, hint?: string): SqlError {
  return new SqlError("0A000", `${what}: not supported`, { position, hint });
}

/** A syntax error that quotes the input, which may be a password. */
export class QuotingError extends SqlError {
  readonly problem: string;

  constructor(problem: string, input: string, position: number) {
    super("42601", `${problem} at or near "${input}"`, { position });
    this.problem = problem;
  }
}

export function syntaxError(message: string, position: number): SqlError {
  return new SqlError("42601", message, { position });
}
