import { passwordOffset, redactPasswords } from "../../base/redact-passwords.ts";

/**
 * The error classes of the openCypher Technology Compatibility Kit (TCK), its conformance suite.
 */
export type ErrorKind =
  | "SyntaxError"
  | "SemanticError"
  | "ParameterMissing"
  | "ConstraintVerificationFailed"
  | "ConstraintValidationFailed"
  | "EntityNotFound"
  | "PropertyNotFound"
  | "LabelNotFound"
  | "TypeError"
  | "ArgumentError"
  | "ArithmeticError"
  | "ProcedureError"
  | "Cancelled";

export type ErrorPhase = "compile time" | "runtime";

/** A position in the query text. Line and column are 1-based. */
export interface SourcePosition {
  readonly offset: number;
  readonly line: number;
  readonly column: number;
}

const STATUS_CODES: Record<ErrorKind, string> = {
  SyntaxError: "Neo.ClientError.Statement.SyntaxError",
  SemanticError: "Neo.ClientError.Statement.SemanticError",
  ParameterMissing: "Neo.ClientError.Statement.ParameterMissing",
  ConstraintVerificationFailed: "Neo.ClientError.Schema.ConstraintValidationFailed",
  ConstraintValidationFailed: "Neo.ClientError.Schema.ConstraintValidationFailed",
  EntityNotFound: "Neo.ClientError.Statement.EntityNotFound",
  PropertyNotFound: "Neo.ClientError.Statement.PropertyNotFound",
  LabelNotFound: "Neo.ClientError.Statement.LabelNotFound",
  TypeError: "Neo.ClientError.Statement.TypeError",
  ArgumentError: "Neo.ClientError.Statement.ArgumentError",
  ArithmeticError: "Neo.ClientError.Statement.ArithmeticError",
  ProcedureError: "Neo.ClientError.Procedure.ProcedureCallFailed",
  Cancelled: "Neo.ClientError.Transaction.TransactionTerminated",
};

/** Neo4j status codes by error detail. They override the code of the error kind. */
const DETAIL_CODES: Readonly<Record<string, string>> = {
  SchemaExists: "Neo.ClientError.Schema.EquivalentSchemaRuleAlreadyExists",
  ConstraintExists: "Neo.ClientError.Schema.ConstraintAlreadyExists",
  IndexExists: "Neo.ClientError.Schema.IndexAlreadyExists",
  IndexNameExists: "Neo.ClientError.Schema.IndexWithNameAlreadyExists",
  ConstraintNameExists: "Neo.ClientError.Schema.ConstraintWithNameAlreadyExists",
  ConstraintDropFailed: "Neo.DatabaseError.Schema.ConstraintDropFailed",
  IndexDropFailed: "Neo.DatabaseError.Schema.IndexDropFailed",
  IndexNotFound: "Neo.ClientError.Schema.IndexNotFound",
  ProcedureNotFound: "Neo.ClientError.Procedure.ProcedureNotFound",
  DivisionByZero: "Neo.ClientError.Statement.ArithmeticError",
  ExternalResourceFailed: "Neo.ClientError.Statement.ExternalResourceFailed",
  DatabaseNotFound: "Neo.ClientError.Database.DatabaseNotFound",
  UnsupportedAdministrationCommand: "Neo.ClientError.Statement.UnsupportedAdministrationCommand",
  Outdated: "Neo.TransientError.Transaction.Outdated",
  NeedsAutocommit: "Neo.DatabaseError.Transaction.TransactionStartFailed",
  AccessMode: "Neo.ClientError.Statement.AccessMode",
  MemoryLimit: "Neo.ClientError.General.TransactionOutOfMemoryError",
};

interface CypherErrorOptions {
  readonly phase?: ErrorPhase;
  /** Offset into the query's text. */
  readonly at?: number | undefined;
  readonly cause?: unknown;
}

/**
 * A query error. `code` is Neo4j's status code; `kind`, `detail` and `phase` follow the openCypher
 * TCK. The message ends with the offending line of the query and a caret under the position.
 */
export class CypherError extends Error {
  readonly kind: ErrorKind;
  readonly detail: string;
  override readonly name = "CypherError";
  readonly code: string;
  readonly phase: ErrorPhase;
  /** The message without the position. */
  reason: string;
  readonly at: number | undefined;
  position: SourcePosition | undefined;

  constructor(kind: ErrorKind, detail: string, message: string, options: CypherErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.kind = kind;
    this.detail = detail;
    this.code = DETAIL_CODES[detail] ?? STATUS_CODES[kind];
    this.phase = options.phase ?? "compile time";
    this.reason = message;
    this.at = options.at;
  }

  /** Appends to the reason which data was being processed. */
  addContext(context: string): void {
    const position = this.message.slice(this.reason.length);
    this.reason = `${this.reason} (${context})`;
    this.message = this.reason + position;
  }

  /** Appends the position and the offending line to the message. Later calls have no effect. */
  locate(text: string): this {
    if (this.at === undefined || this.position !== undefined) return this;
    this.position = positionOf(text, this.at);
    this.message = `${this.reason} (${describePosition(text, this.position)}`;
    return this;
  }
}

export class UndefinedVariable extends CypherError {
  readonly variable: string;

  constructor(variable: string, suggestion: string, at: number) {
    super("SyntaxError", "UndefinedVariable", `Variable \`${variable}\` not defined${suggestion}`, {
      at,
    });
    this.variable = variable;
  }
}

export class UnexpectedInput extends CypherError {
  readonly expected: string;

  constructor(found: string, expected: string, at: number) {
    super("SyntaxError", "UnexpectedSyntax", `${found}: expected ${expected}`, { at });
    this.expected = expected;
  }
}

export function positionOf(text: string, offset: number): SourcePosition {
  const before = text.slice(0, Math.min(offset, text.length)).split(/\r\n|\r|\n/);
  return { offset, line: before.length, column: (before.at(-1) ?? "").length + 1 };
}

const EXCERPT_MAX = 120;
/** The excerpt, and enough of what follows it to recognize a password in it. */
const LOOKAHEAD_CHARS = 1_024;

function describePosition(text: string, position: SourcePosition): string {
  // The excerpt ends before a password, and the caret then points at the mask.
  const head = text.slice(0, position.offset + LOOKAHEAD_CHARS);
  const shownAt = positionOf(head, Math.min(position.offset, passwordOffset(head) ?? Infinity));
  const line = redactPasswords(head).split(/\r\n|\r|\n/)[shownAt.line - 1] ?? "";
  const from = Math.max(0, shownAt.column - 1 - EXCERPT_MAX / 2);
  const shown = line.slice(from, from + EXCERPT_MAX);
  const caret = `${" ".repeat(shownAt.column - 1 - from)}^`;
  return `line ${position.line}, column ${position.column} (offset: ${position.offset}))\n"${shown}"\n ${caret}`;
}

/** Creates a compile-time error. */
export function syntaxError(detail: string, message: string, at?: number): CypherError {
  return new CypherError("SyntaxError", detail, message, { at });
}

/** Creates a runtime error, which depends on the data or the parameters. */
export function runtimeError(
  kind: ErrorKind,
  detail: string,
  message: string,
  at?: number,
): CypherError {
  return new CypherError(kind, detail, message, { phase: "runtime", at });
}
