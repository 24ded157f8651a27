import { syntaxError, unsupported } from "../errors.ts";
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
} from "./ast.ts";
import { ExpressionParser } from "./expression-parser.ts";
import { RESERVED } from "./token-cursor.ts";

const WRITES = ["insert", "update", "delete", "merge"];

const AFTER_TARGETS = new Set(
  "; ) from where group having window union intersect except order limit offset fetch".split(" "),
);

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
      const outer = { with: named, isRecursive, order, ...end };
      const whole = "body" in body ? withClauses(body, outer, lock) : { body, ...outer };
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
    if (this.takeWord("for", "read", "only") || !this.takeWord("for")) return undefined;
    const isShared = this.takeWord("key", "share") || this.takeWord("share");
    if (!isShared && !this.takeWord("no", "key", "update") && !this.takeWord("update"))
      throw this.unexpected();
    const of = this.takeWord("of") ? this.list(() => this.name()) : [];
    const isSkipping = this.takeWord("skip", "locked");
    const wait = isSkipping ? "skip" : this.takeWord("nowait") ? "nowait" : "wait";
    this.hasEffects = true;
    this.needsWriteAccess = true;
    if (this.isWord("for")) throw unsupported("Several locking clauses", this.token.position);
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
    const { kind, text } = this.token;
    const isEmpty =
      kind === "end" || ((kind === "word" || kind === "symbol") && AFTER_TARGETS.has(text));
    const targets = isEmpty && distinct === "all" ? [] : this.list(() => this.target());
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
    // These two words matter only with grouping sets.
    this.takeOneOf("all", "distinct");
    const items = this.list(() => {
      const { text, position } = this.token;
      if ((this.isWord("rollup") || this.isWord("cube")) && this.isSymbol("(", 1))
        throw unsupported(text.toUpperCase(), position);
      if (this.isWord("grouping", "sets") || (this.isSymbol("(") && this.isSymbol(")", 1)))
        throw unsupported("GROUPING SETS", position);
      return this.expression();
    });
    return items.flatMap((item) => (item.kind === "row" ? item.items : [item]));
  }

  source(): Source {
    return this.nested(() => this.#joins());
  }

  #joins(): Source {
    let left = this.#tableReference();
    for (;;) {
      const { position } = this.token;
      const isNatural = this.takeWord("natural");
      const join = this.#joinKind(isNatural);
      if (join === undefined) return left;
      const right = join === "cross" || isNatural ? this.#tableReference() : this.source();
      let on: Expression | null = null;
      let using: readonly Name[] | "natural" | null = isNatural ? "natural" : null;
      if (join !== "cross" && !isNatural) {
        if (this.takeWord("using")) using = this.inParentheses(() => this.list(() => this.name()));
        else {
          this.expectWord("on");
          on = this.expression();
        }
        if (using !== null && this.isWord("as"))
          throw unsupported("An alias for USING", this.token.position);
      }
      left = { kind: "join", join, left, right, on, using, position };
    }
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
      if (!this.isSubquery()) {
        const join = this.inParentheses(() => this.source());
        return join.kind === "join"
          ? { ...join, alias: this.#alias() ?? join.alias ?? null }
          : join;
      }
      const select = this.inParentheses(() => this.select());
      return { kind: "select", select, alias: this.#alias(), isLateral, position };
    }
    if (this.isWord("rows", "from")) throw unsupported("ROWS FROM", position);
    if (this.isWord("xmltable") && this.isSymbol("(", 1)) throw unsupported("XMLTABLE", position);
    if (this.isWord("cast") || this.isWord("current_date") || this.isWord("current_timestamp"))
      throw unsupported(`${this.token.text.toUpperCase()} in FROM`, position);
    if (this.isWord("collation", "for")) throw unsupported("COLLATION FOR", position);
    if (this.takeWord("only") && this.isSymbol("("))
      return this.#relation(
        this.inParentheses(() => this.path()),
        this.#alias(),
        position,
      );
    const path = this.isSymbol("(", 1) ? [this.label()] : this.path();
    if (this.isSymbol("(")) {
      const call = this.functionCall(path.at(-1)?.text as string, position);
      if (call.over !== null) throw syntaxError("OVER is not allowed in FROM", position);
      const hasOrdinality = this.takeWord("with", "ordinality");
      if (this.#hasColumnDefinitions())
        throw unsupported(`${call.name} with a column definition list`, position);
      const isStored = this.storedSource !== undefined;
      return { kind: "call", call, alias: this.#alias(), hasOrdinality, isStored, position };
    }
    this.takeSymbol("*");
    const alias = this.#alias();
    if (this.isWord("tablesample")) throw unsupported("TABLESAMPLE", this.token.position);
    return this.#relation(path, alias, position);
  }

  /** Looks ahead for `[AS] [alias] (name type, …)`. */
  #hasColumnDefinitions(): boolean {
    const start = Number(this.isWord("as"));
    const open = this.isSymbol("(", start) ? start : start + 1;
    const { kind, text } = this.peek(start);
    const isAlias = open === start || kind === "quoted" || (kind === "word" && !RESERVED.has(text));
    return isAlias && this.isSymbol("(", open) && this.peek(open + 2).kind !== "symbol";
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

/** Applies the clauses that surround a query in parentheses. */
function withClauses(inner: Select, outer: Omit<Select, "body">, lock: Select["lock"]): Select {
  const isLimited = ({ limit, offset }: typeof outer) => limit !== null || offset !== null;
  const isSorted = outer.order.length > 0;
  const collides =
    (outer.with.length > 0 && inner.with.length > 0) ||
    (isLimited(inner) && (isLimited(outer) || isSorted)) ||
    (lock !== undefined && inner.lock !== undefined);
  if (collides) return { ...outer, body: asBody(inner) };
  const named = outer.with.length > 0 ? outer : inner;
  const { limit, offset } = isLimited(outer) ? outer : inner;
  const order = isSorted ? outer.order : inner.order;
  return { ...inner, with: named.with, isRecursive: named.isRecursive, order, limit, offset };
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
