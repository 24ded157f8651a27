import { unsupported } from "../errors.js";
import type {
  Alias,
  CommonTableExpression,
  Expression,
  Name,
  Select,
  SelectCore,
  SetOperation,
  Source,
  Target,
} from "./ast.js";
import { ExpressionParser } from "./expression-parser.js";

const WRITES = ["insert", "update", "delete", "merge"];

const NO_ORDER_OR_LIMIT = { order: [], limit: null, offset: null };

export interface With {
  readonly with: readonly CommonTableExpression[];
  readonly isRecursive: boolean;
}

export class SelectParser extends ExpressionParser {
  withClause(): With {
    if (!this.takeWord("with")) return { with: [], isRecursive: false };
    const isRecursive = this.takeWord("recursive");
    return { with: this.list(() => this.#commonTableExpression()), isRecursive };
  }

  /**
   * Parses a complete query, including its WITH, ORDER BY, LIMIT and locking clauses.
   * @param parsedWith - the WITH clause, if the caller has already parsed it
   */
  select(parsedWith?: With): Select {
    return this.nested(() => {
      const { with: named, isRecursive } = parsedWith ?? this.withClause();
      this.#rejectNestedWrite();
      const body = this.#setOperation(0);
      const order = this.takeWord("order", "by") ? this.orderings() : [];
      const early = this.#lock();
      const end = this.#limits();
      const lock = early ?? this.#lock();
      // A parenthesized select is returned as it is unless an outer clause applies to it.
      const isPlain =
        named.length === 0 && order.length === 0 && end.limit === null && lock === undefined;
      if ("body" in body && isPlain && end.offset === null) return body;
      const core = "body" in body ? asBody(body) : body;
      const whole = { body: core, with: named, isRecursive, order, ...end };
      return lock === undefined ? whole : { ...whole, lock };
    });
  }

  #rejectNestedWrite(): void {
    const { kind, text, position } = this.token;
    if (kind === "word" && WRITES.includes(text))
      throw unsupported(`${text.toUpperCase()} inside another statement`, position);
  }

  #lock(): Select["lock"] {
    const { position } = this.token;
    if (!this.takeWord("for")) return undefined;
    const isShared = this.takeWord("key", "share") || this.takeWord("share");
    if (!isShared && !this.takeWord("no", "key", "update") && !this.takeWord("update"))
      throw this.unexpected();
    const of = this.takeWord("of") ? this.list(() => this.name()) : [];
    const isSkipping = this.takeWord("skip", "locked");
    const wait = isSkipping ? "skip" : this.takeWord("nowait") ? "nowait" : "wait";
    this.hasEffects = true;
    this.needsWriteAccess = true;
    return { of, isShared, wait, position };
  }

  #commonTableExpression(): CommonTableExpression {
    const { position } = this.token;
    const name = this.name().text;
    const alias = { name, columns: this.#columnNames() };
    this.expectWord("as");
    const isNot = this.takeWord("not");
    const isMaterialized = this.takeWord("materialized");
    const select = this.inParentheses(() => this.select());
    if (this.isWord("search") || this.isWord("cycle"))
      throw unsupported(`WITH … ${this.token.text.toUpperCase()}`, this.token.position);
    return { alias, select, materialized: isMaterialized ? !isNot : null, position };
  }

  #columnNames(): readonly string[] {
    if (!this.isSymbol("(")) return [];
    return this.inParentheses(() => this.list(() => this.name().text));
  }

  #limits() {
    let limit: Expression | null = null;
    let offset: Expression | null = null;
    for (;;) {
      const { position } = this.token;
      if (this.takeWord("limit")) limit = this.takeWord("all") ? null : this.expression();
      else if (this.takeWord("offset")) {
        offset = this.expression();
        this.takeOneOf("row", "rows");
      } else if (this.takeWord("fetch")) {
        if (this.takeOneOf("first", "next") === undefined) throw this.unexpected();
        const isOne = this.isWord("row") || this.isWord("rows");
        limit = isOne ? { kind: "number", value: "1", position } : this.expression();
        this.takeOneOf("row", "rows");
        if (this.isWord("with")) throw unsupported("WITH TIES", this.token.position);
        this.expectWord("only");
      } else return { limit, offset };
    }
  }

  /** Parses set operations. `INTERSECT` binds more tightly than `UNION` and `EXCEPT`. */
  #setOperation(minPrecedence: number): Select["body"] | Select {
    let left = this.#simple();
    for (;;) {
      const { text, position } = this.token;
      const precedence = text === "intersect" ? 2 : text === "union" || text === "except" ? 1 : 0;
      if (this.token.kind !== "word" || precedence <= minPrecedence) return left;
      this.next();
      const isAll = this.takeWord("all");
      if (!isAll) this.takeWord("distinct");
      if (isAll && text !== "union") throw unsupported(`${text.toUpperCase()} ALL`, position);
      const operator = `${text.toUpperCase()}${isAll ? " ALL" : ""}` as SetOperation["operator"];
      const right = this.#setOperation(precedence);
      left = { kind: "combined", operator, left: asSelect(left), right: asSelect(right), position };
    }
  }

  #simple(): Select["body"] | Select {
    const { position } = this.token;
    if (this.isSymbol("(")) return this.inParentheses(() => this.select());
    if (this.takeWord("values")) {
      const row = () => this.inParentheses(() => this.list(() => this.expression()));
      return { kind: "values", rows: this.list(row), position };
    }
    if (this.takeWord("table")) {
      const path = this.path();
      const from: Source = this.#relation(path, null, position);
      const all: Target = { value: { kind: "all", of: [], position }, alias: null };
      return { ...EMPTY, targets: [all], from: [from], position };
    }
    this.#rejectNestedWrite();
    this.expectWord("select");
    return this.#core(position);
  }

  #core(position: number): SelectCore {
    let distinct: SelectCore["distinct"] = "all";
    if (this.takeWord("distinct")) {
      const on = () => this.inParentheses(() => this.list(() => this.expression()));
      distinct = this.takeWord("on") ? on() : "distinct";
    } else this.takeWord("all");
    const isEmpty = this.token.kind === "end" || this.isWord("from") || this.isSymbol(")");
    const targets = isEmpty || this.isSymbol(";") ? [] : this.list(() => this.target());
    if (this.isWord("into"))
      throw unsupported("SELECT INTO", this.token.position, "CREATE TABLE, then INSERT");
    const from = this.takeWord("from") ? this.list(() => this.source()) : [];
    const where = this.takeWord("where") ? this.expression() : null;
    const group = this.takeWord("group", "by") ? this.#groups() : [];
    const having = this.takeWord("having") ? this.expression() : null;
    const windows = this.takeWord("window")
      ? this.list(() => {
          const name = this.name();
          this.expectWord("as");
          return { name, window: this.window() };
        })
      : [];
    return { kind: "core", distinct, targets, from, where, group, having, windows, position };
  }

  target(): Target {
    const value = this.expression();
    const alias = this.takeWord("as") ? this.label().text : this.bareLabel();
    return { value, alias };
  }

  #groups(): readonly Expression[] {
    const { position } = this.token;
    for (const word of ["rollup", "cube"])
      if (this.isWord(word) && this.isSymbol("(", 1))
        throw unsupported(word.toUpperCase(), position);
    if (this.isWord("grouping", "sets")) throw unsupported("GROUPING SETS", position);
    return this.list(() => this.expression());
  }

  source(): Source {
    let left = this.#tableReference();
    for (;;) {
      const { position } = this.token;
      const isNatural = this.takeWord("natural");
      const join = this.#joinKind(isNatural);
      if (join === undefined) return left;
      const right = join === "cross" || isNatural ? this.#tableReference() : this.#joined();
      let on: Expression | null = null;
      let using: readonly Name[] | "natural" | null = isNatural ? "natural" : null;
      if (join !== "cross" && !isNatural) {
        if (this.takeWord("using")) using = this.inParentheses(() => this.list(() => this.name()));
        else {
          this.expectWord("on");
          on = this.expression();
        }
      }
      left = { kind: "join", join, left, right, on, using, position };
    }
  }

  /**
   * Parses the right side of a join. Nesting as in `a JOIN b JOIN c ON … ON …` is not supported.
   */
  #joined(): Source {
    const right = this.#tableReference();
    if (this.isWord("on") || this.isWord("using")) return right;
    throw unsupported("A join inside a join without parentheses", this.token.position);
  }

  #joinKind(isNatural: boolean) {
    if (this.takeWord("cross", "join")) return "cross";
    const side = this.takeOneOf("left", "right", "full");
    if (side !== undefined) {
      this.takeWord("outer");
      this.expectWord("join");
      return side as "left" | "right" | "full";
    }
    if (this.takeWord("inner", "join") || this.takeWord("join")) return "inner";
    if (isNatural) throw this.unexpected();
    return undefined;
  }

  #tableReference(): Source {
    const { position } = this.token;
    const isLateral = this.takeWord("lateral");
    if (this.isSymbol("(")) {
      const isWrite = WRITES.includes(this.peek().text) && this.peek(2).kind === "word";
      if (isWrite) this.next();
      this.#rejectNestedWrite();
      if (!this.isSelect()) return this.inParentheses(() => this.source());
      const select = this.inParentheses(() => this.select());
      return { kind: "select", select, alias: this.#alias(), isLateral, position };
    }
    if (this.isWord("rows", "from")) throw unsupported("ROWS FROM", position);
    this.takeWord("only");
    const path = this.isSymbol("(", 1) ? [this.label()] : this.path();
    if (this.isSymbol("(")) {
      const call = this.functionCall(path.at(-1)?.text as string, position);
      const hasOrdinality = this.takeWord("with", "ordinality");
      return { kind: "call", call, alias: this.#alias(), hasOrdinality, position };
    }
    this.takeSymbol("*");
    const alias = this.#alias();
    if (this.isWord("tablesample")) throw unsupported("TABLESAMPLE", this.token.position);
    return this.#relation(path, alias, position);
  }

  #relation(path: readonly Name[], alias: Alias | null, position: number): Source {
    this.hasEffects ||= path.at(-1)?.text === "pg_stat_activity";
    return { kind: "relation", path, alias, position };
  }

  #alias(): Alias | null {
    const isNamed = this.takeWord("as");
    if (!isNamed && !this.isName()) return null;
    const name = this.name().text;
    return { name, columns: this.#columnNames() };
  }
}

const EMPTY = {
  kind: "core",
  distinct: "all",
  targets: [],
  from: [],
  where: null,
  group: [],
  having: null,
  windows: [],
} as const;

function asSelect(body: Select["body"] | Select): Select {
  return "body" in body ? body : { body, with: [], isRecursive: false, ...NO_ORDER_OR_LIMIT };
}

/** Wraps a select in a subquery, so that its ORDER BY and LIMIT apply before the outer ones. */
function asBody(select: Select): SelectCore {
  const position = select.body.position;
  const from: Source = {
    kind: "select",
    select,
    alias: { name: "inner", columns: [] },
    isLateral: false,
    position,
  };
  const all: Target = { value: { kind: "all", of: [], position }, alias: null };
  return { ...EMPTY, targets: [all], from: [from], position };
}
