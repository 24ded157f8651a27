import { type SqlError, syntaxError, unsupported } from "../errors.ts";
import type { ReferentialAction } from "../tables/definition.ts";
import type { ColumnSpec, ConstraintSpec, IndexKeySpec, IndexOptions } from "./ast.ts";
import { withoutParentheses } from "./lexer.ts";
import { SequenceParser } from "./sequence-parser.ts";

/** Storage parameters that tune only PostgreSQL's heap, vacuum and planner. */
const STORAGE_HINT =
  /^(fillfactor|deduplicate_items|parallel_workers|pages_per_range|toast|user_catalog_table|(log_)?(auto)?vacuum_)/;

/** Parses the elements of table and index definitions: columns, constraints and keys. */
export class TableParser extends SequenceParser {
  /** The `0A000` error for the clause that starts at the current token. */
  protected unsupportedClause(prefix: string): SqlError {
    const { kind, text, position } = this.token;
    if (kind !== "word") return this.unexpected();
    const isUser = /^(?:CREATE|ALTER|DROP)$/.test(prefix) && (text === "user" || text === "role");
    const instead = isUser ? "use nornicctl user, or the user commands of Cypher" : undefined;
    return unsupported(`${prefix} ${text.toUpperCase()}`, position, instead);
  }

  protected names(): readonly string[] {
    return this.inParentheses(() => this.list(() => this.name().text));
  }

  protected expressionText(): string {
    const start = this.token.position;
    this.expression();
    return this.textFrom(start);
  }

  /** The source text of a DEFAULT expression, without the outer parentheses that some tools add. */
  protected defaultText(): string {
    return withoutParentheses(this.expressionText());
  }

  /**
   * Parses a column definition.
   * @param constraints - receives the column's inline constraints
   */
  protected column(constraints: ConstraintSpec[]): ColumnSpec {
    const { position } = this.token;
    const { text: name } = this.name();
    const type = this.typeRef();
    if (this.takeWord("compression")) this.label();
    let collation: ColumnSpec["collation"];
    let isNullable = false;
    const own: ConstraintSpec[] = [];
    for (;;) {
      collation = this.collation() ?? collation;
      const constraint = this.#columnConstraint(name);
      if (constraint === undefined) break;
      if (constraint === null) isNullable = true;
      else own.push(constraint);
      this.#timing(constraint?.kind);
    }
    checkCompatible(name, own, isNullable);
    constraints.push(...own);
    return { name, type, collation, position };
  }

  /** Parses an optional COLLATE clause. @returns undefined for the default collation */
  protected collation(): ColumnSpec["collation"] {
    const { position } = this.token;
    if (!this.takeWord("collate")) return undefined;
    const name = this.path().at(-1)?.text as string;
    if (name === "default") return undefined;
    if (name === "POSIX") return name;
    if (/^(c|ucs_basic|c\.utf-?8)$/i.test(name)) return "C";
    throw unsupported(`The collation ${name}`, position, 'strings are ordered as by COLLATE "C"');
  }

  /** @returns undefined if no table constraint follows */
  protected tableConstraint(): ConstraintSpec | undefined {
    const { position } = this.token;
    const at = { name: this.#constraintName(), position };
    let constraint: ConstraintSpec;
    if (this.takeWord("primary", "key"))
      constraint = { kind: "primary", columns: this.names(), ...this.indexOptions(), ...at };
    else if (this.takeWord("unique")) {
      const nulls = this.#nullsDistinct();
      constraint = {
        kind: "unique",
        columns: this.names(),
        ...this.indexOptions(),
        ...nulls,
        ...at,
      };
    } else if (this.takeWord("check")) constraint = { ...this.#check(null), ...at };
    else if (this.takeWord("foreign", "key"))
      constraint = { ...this.#references(this.names()), ...at };
    else if (this.isWord("exclude") && (this.isSymbol("(", 1) || this.peek().text === "using"))
      throw unsupported("Exclusion constraints", position);
    else if (at.name !== null) throw this.unexpected();
    else return undefined;
    this.#timing(constraint.kind);
    return constraint;
  }

  #constraintName(): string | null {
    return this.takeWord("constraint") ? this.name().text : null;
  }

  /** @returns null for a redundant `NULL`, and undefined if no constraint follows */
  #columnConstraint(column: string): ConstraintSpec | null | undefined {
    const { position } = this.token;
    const at = { name: this.#constraintName(), position };
    const columns = [column];
    if (this.takeWord("not", "null")) return { kind: "not-null", column, ...at };
    if (this.takeWord("null")) return null;
    if (this.takeWord("default"))
      return { kind: "default", column, expression: this.defaultText(), ...at };
    if (this.takeWord("primary", "key"))
      return { kind: "primary", columns, ...this.indexOptions(), ...at };
    if (this.takeWord("unique")) return { kind: "unique", columns, ...this.indexOptions(), ...at };
    if (this.takeWord("check")) return { ...this.#check(column), ...at };
    if (this.takeWord("generated")) return { kind: "identity", ...this.identity(), column, ...at };
    if (this.isWord("references")) return { ...this.#references(columns), ...at };
    if (at.name !== null) throw this.unexpected();
    return undefined;
  }

  /** Accepts the clauses that state the default: a constraint is checked by each statement. */
  #timing(kind: ConstraintSpec["kind"] | undefined): void {
    while (this.takeWord("not", "deferrable") || this.takeWord("initially", "immediate"));
    if (!this.isWord("deferrable") && !this.isWord("initially", "deferred")) return;
    if (kind !== "foreign" && kind !== "primary" && kind !== "unique") throw this.unexpected();
    throw unsupported("Deferrable constraints", this.token.position);
  }

  #nullsDistinct(): IndexOptions {
    if (this.takeWord("nulls", "not", "distinct")) return { areNullsEqual: true };
    this.takeWord("nulls", "distinct");
    return {};
  }

  /** Parses the clauses that follow the keys of an index. */
  protected indexOptions(): IndexOptions {
    const included = this.takeWord("include") ? { included: this.names() } : {};
    const nulls = this.#nullsDistinct();
    if (this.takeWord("with")) this.storageParameters();
    if (this.takeWord("using", "index", "tablespace") || this.takeWord("tablespace"))
      this.tablespace();
    return { ...included, ...nulls };
  }

  /** Parses a list such as `(fillfactor = 70)`. The accepted parameters have no effect. */
  protected storageParameters(): void {
    const parameter = () => {
      const { position } = this.token;
      const name = this.path()
        .map(({ text }) => text)
        .join(".");
      const hasValue = this.takeSymbol("=");
      this.takeSymbol("-");
      const value = hasValue ? this.next().text : "true";
      if (STORAGE_HINT.test(name) || (name === "oids" && /^(false|off|0)$/i.test(value))) return;
      throw unsupported(`The storage parameter ${name}`, position);
    };
    this.inParentheses(() => this.list(parameter));
  }

  protected tablespace(): void {
    const { position } = this.token;
    const { text } = this.name();
    if (text !== "pg_default") throw unsupported(`The tablespace ${text}`, position);
  }

  #references(columns: readonly string[]) {
    this.expectWord("references");
    const parent = this.path();
    const parentColumns = this.isSymbol("(") ? this.names() : null;
    const actions: { onDelete: ReferentialAction; onUpdate: ReferentialAction } = {
      onDelete: "none",
      onUpdate: "none",
    };
    for (;;) {
      if (this.takeWord("match")) {
        // MATCH FULL differs from MATCH SIMPLE only for several columns.
        const isSimple = this.takeWord("simple") || (columns.length === 1 && this.takeWord("full"));
        if (!isSimple) throw this.unsupportedClause("MATCH");
      } else if (this.takeWord("on", "delete")) actions.onDelete = this.#action();
      else if (this.takeWord("on", "update")) actions.onUpdate = this.#action();
      else return { kind: "foreign", columns, parent, parentColumns, ...actions } as const;
    }
  }

  #action(): ReferentialAction {
    const { position } = this.token;
    if (this.takeWord("cascade")) return "cascade";
    if (this.takeWord("restrict")) return "restrict";
    if (this.takeWord("no", "action")) return "none";
    if (this.isWord("set", "default"))
      throw unsupported("The referential action SET DEFAULT", position);
    this.expectWord("set", "null");
    if (this.isSymbol("(")) throw unsupported("SET NULL with a column list", position);
    return "null";
  }

  /** Parses `ALWAYS` or `BY DEFAULT`. @returns true for `ALWAYS` */
  protected generation(): boolean {
    if (this.takeWord("always")) return true;
    this.expectWord("by", "default");
    return false;
  }

  /** Parses the rest of an identity clause after GENERATED. */
  protected identity() {
    const { position } = this.token;
    const isAlways = this.generation();
    this.expectWord("as");
    if (!this.takeWord("identity")) throw unsupported("Generated columns", position);
    const options = this.isSymbol("(") ? this.inParentheses(() => this.sequenceOptions()) : {};
    return { isAlways, options };
  }

  #check(column: string | null) {
    const expression = this.inParentheses(() => this.expressionText());
    // Tables have no descendants.
    this.takeWord("no", "inherit");
    return { kind: "check", column, expression } as const;
  }

  protected indexKey(): IndexKeySpec {
    const value = this.#indexedValue();
    this.collation();
    const hasClass = this.isName() && !this.isWord("nulls");
    const operatorClass = hasClass ? this.#operatorClass() : {};
    const isDescending = this.takeOneOf("asc", "desc") === "desc";
    const usual = isDescending ? "first" : "last";
    const nulls = this.takeWord("nulls") ? this.takeOneOf("first", "last") : usual;
    if (nulls === undefined) throw this.unexpected();
    return {
      value,
      ...operatorClass,
      ...(isDescending ? { isDescending } : {}),
      ...(nulls === usual ? {} : { nulls: nulls as "first" | "last" }),
    };
  }

  #indexedValue(): IndexKeySpec["value"] {
    if (!this.isSymbol("(") && !this.isSymbol("(", 1) && !this.isSymbol(".", 1))
      return { column: this.name().text };
    const start = this.token.position;
    const value = this.expression();
    if (value.kind === "column") return { column: value.path.at(-1)?.text as string };
    return { expression: withoutParentheses(this.textFrom(start)) };
  }

  /** The pattern classes compare by code point, like every index here. */
  #operatorClass(): Pick<IndexKeySpec, "operatorClass"> {
    const { position } = this.token;
    const name = this.path().at(-1)?.text as string;
    if (/^(text|varchar|bpchar)_pattern_ops$/.test(name)) return { operatorClass: name };
    if (/^(int[248]|float[48]|text|varchar|bool|uuid|date|numeric|timestamp(tz)?)_ops$/.test(name))
      return {};
    throw unsupported(`The operator class ${name}`, position);
  }
}

/** @throws SqlError `42601` if the clauses of a column definition contradict each other */
function checkCompatible(name: string, own: readonly ConstraintSpec[], isNullable: boolean): void {
  const [, second] = own.filter(({ kind }) => kind === "default" || kind === "identity");
  if (second !== undefined) {
    const message = `multiple default values or identities specified for column "${name}"`;
    throw syntaxError(message, second.position);
  }
  const required = own.find(({ kind }) => kind === "not-null" || kind === "identity");
  if (required !== undefined && isNullable) {
    const message = `conflicting NULL/NOT NULL declarations for column "${name}"`;
    throw syntaxError(message, required.position);
  }
}
