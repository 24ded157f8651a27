import { float, integer, type Value } from "../../../storage/values/index.ts";
import { syntaxError } from "../errors.ts";
import { CYPHER_LIMITS } from "../limits.ts";
import { cypher25 } from "../out-of-scope.ts";
import type {
  BinaryOperator,
  CallExpression,
  ComparisonOperator,
  Expression,
  MapEntry,
  NormalForm,
  PathPattern,
  ProjectionEntry,
  Query,
  TypeName,
} from "./ast.ts";
import { PatternParser } from "./pattern-parser.ts";

const COMPARISONS: ReadonlySet<string> = new Set(["=", "<>", "<", ">", "<=", ">="]);
/** Keywords that are infix or postfix operators. */
const OPERATOR_WORDS: ReadonlySet<string> = new Set([
  "AND",
  "CONTAINS",
  "ENDS",
  "IN",
  "IS",
  "OR",
  "STARTS",
  "XOR",
]);
const QUANTIFIERS: ReadonlySet<string> = new Set(["ALL", "ANY", "NONE", "SINGLE"]);
const NORMAL_FORMS: readonly NormalForm[] = ["NFC", "NFD", "NFKC", "NFKD"];
const INTEGER_MAX = 2n ** 63n - 1n;

/**
 * Parses expressions by recursive descent, lowest precedence first: OR, XOR, AND, NOT, comparison,
 * predicates, + -, …
 */
export abstract class ExpressionParser extends PatternParser {
  #depth = 0;

  protected abstract subquery(): Query;

  protected expression(): Expression {
    this.#depth += 1;
    if (this.#depth > CYPHER_LIMITS.syntaxDepthMax) {
      const message = `The query nests deeper than ${CYPHER_LIMITS.syntaxDepthMax} levels`;
      throw syntaxError("UnexpectedSyntax", message, this.token.start);
    }
    try {
      return this.disjunction();
    } finally {
      this.#depth -= 1;
    }
  }

  private disjunction(): Expression {
    let left = this.exclusion();
    while (this.isWord("OR")) left = this.binary(left, "OR", () => this.exclusion());
    return left;
  }

  private exclusion(): Expression {
    let left = this.conjunction();
    while (this.isWord("XOR")) left = this.binary(left, "XOR", () => this.conjunction());
    return left;
  }

  private conjunction(): Expression {
    let left = this.negation();
    while (this.isWord("AND")) left = this.binary(left, "AND", () => this.negation());
    return left;
  }

  private binary(left: Expression, operator: BinaryOperator, read: () => Expression): Expression {
    const at = this.next().start;
    return { kind: "binary", operator, left, right: read(), at };
  }

  private negation(): Expression {
    const at = this.token.start;
    let count = 0;
    while (this.acceptWords("NOT")) count += 1;
    let operand = this.comparison();
    for (; count > 0; count -= 1) operand = { kind: "unary", operator: "NOT", operand, at };
    return operand;
  }

  private comparison(): Expression {
    const first = this.predicate();
    const operators: ComparisonOperator[] = [];
    const operands = [first];
    const at = this.token.start;
    while (this.token.kind === "symbol" && COMPARISONS.has(this.token.text)) {
      operators.push(this.next().text as ComparisonOperator);
      operands.push(this.predicate());
    }
    if (operators.length === 0) return first;
    if (operators.length > 1) return { kind: "comparison", operators, operands, at };
    const operator = operators[0] as ComparisonOperator;
    return { kind: "binary", operator, left: first, right: operands[1] as Expression, at };
  }

  /** Parses `IN`, `STARTS WITH`, `IS NULL` and similar predicates, which may be chained. */
  private predicate(): Expression {
    let left = this.sum();
    for (;;) {
      const at = this.token.start;
      const operator = this.predicateOperator();
      if (operator !== undefined) {
        left = { kind: "binary", operator, left, right: this.sum(), at };
      } else if (this.isWord("IS")) {
        const found = this.isPredicate(left, at);
        if (found === undefined) return left;
        left = found;
      } else {
        return left;
      }
    }
  }

  private predicateOperator(): BinaryOperator | undefined {
    if (this.acceptWords("IN")) return "IN";
    if (this.acceptWords("STARTS", "WITH")) return "STARTS WITH";
    if (this.acceptWords("ENDS", "WITH")) return "ENDS WITH";
    if (this.acceptWords("CONTAINS")) return "CONTAINS";
    return this.acceptSymbol("=~") ? "=~" : undefined;
  }

  private isPredicate(operand: Expression, at: number): Expression | undefined {
    if (this.acceptWords("IS", "NULL")) return { kind: "is-null", operand, negated: false, at };
    if (this.acceptWords("IS", "NOT", "NULL"))
      return { kind: "is-null", operand, negated: true, at };
    const negated = this.isWord("NOT", 1);
    const typed = negated ? 2 : 1;
    if (this.isSymbol("::", typed) || this.isWord("TYPED", typed)) {
      for (let skip = 0; skip <= typed; skip += 1) this.next();
      return { kind: "is-typed", operand, type: this.typeName(), negated, at };
    }
    const form = NORMAL_FORMS.find((name) => this.isWord(name, typed));
    const last = form === undefined ? typed : typed + 1;
    if (!this.isWord("NORMALIZED", last)) return undefined;
    for (let skip = 0; skip <= last; skip += 1) this.next();
    return { kind: "is-normalized", operand, form: form ?? "NFC", negated, at };
  }

  protected typeName(): TypeName {
    const first = this.singleType();
    if (this.pipeEnds || !this.isSymbol("|")) return first;
    const alternatives = [first];
    while (this.acceptSymbol("|")) alternatives.push(this.singleType());
    return { name: "UNION", notNull: false, alternatives };
  }

  private singleType(): TypeName {
    if (this.isWord("VECTOR")) throw cypher25("The type VECTOR", this.token.start);
    let name = this.name("a type").toUpperCase();
    while (this.token.kind === "word" && TYPE_WORDS.has(this.token.upper)) {
      name += ` ${this.next().upper}`;
    }
    const acceptZone = (word: string): boolean =>
      this.acceptWords(word, "TIMEZONE") || this.acceptWords(word, "TIME", "ZONE");
    if (acceptZone("WITH")) name = `ZONED ${name}`;
    if (acceptZone("WITHOUT")) name = `LOCAL ${name}`;
    let item: TypeName | undefined;
    if (this.acceptSymbol("<")) {
      item = this.typeName();
      this.expectSymbol(">");
    }
    const acceptNotNull = (): boolean => this.acceptWords("NOT", "NULL") || this.acceptSymbol("!");
    let type: TypeName = { name, item, notNull: acceptNotNull() };
    while (this.acceptWords("LIST") || this.acceptWords("ARRAY"))
      type = { name: "LIST", item: type, notNull: acceptNotNull() };
    return type;
  }

  private sum(): Expression {
    let left = this.product();
    for (;;) {
      if (this.isSymbol("+") || this.isSymbol("-") || this.isSymbol("||")) {
        left = this.binary(left, this.token.text as BinaryOperator, () => this.product());
      } else {
        return left;
      }
    }
  }

  private product(): Expression {
    let left = this.power();
    while (this.isSymbol("*") || this.isSymbol("/") || this.isSymbol("%")) {
      left = this.binary(left, this.token.text as BinaryOperator, () => this.power());
    }
    return left;
  }

  private power(): Expression {
    let left = this.sign();
    while (this.isSymbol("^")) left = this.binary(left, "^", () => this.sign());
    return left;
  }

  private sign(): Expression {
    const signs: { operator: "-" | "+"; at: number }[] = [];
    while (this.isSymbol("-") || this.isSymbol("+")) {
      const { text, start } = this.next();
      signs.push({ operator: text as "-" | "+", at: start });
    }
    const negative = signs.at(-1)?.operator === "-" && this.token.kind === "integer";
    // Parse a minus sign as part of an integer literal: -9223372036854775808 fits in 64 bits, but
    // its absolute value does not.
    let operand = negative ? this.postfix(this.integerLiteral(true)) : this.postfix(this.atom());
    if (negative) signs.pop();
    for (const { operator, at } of signs.reverse()) {
      operand = { kind: "unary", operator, operand, at };
    }
    return operand;
  }

  /** Parses an atom with its postfix operators, as on the left side of SET. */
  protected postfixExpression(): Expression {
    return this.postfix(this.atom());
  }

  private postfix(target: Expression): Expression {
    for (;;) {
      const at = this.token.start;
      if (this.acceptSymbol(".")) {
        target = { kind: "property", target, key: this.name("a property name"), at };
      } else if (this.isSymbol("[")) {
        target = this.nested(() => this.subscript(target));
      } else if (this.isSymbol(":") && this.isLabelTest(target)) {
        const labels = this.labels();
        if (labels !== undefined) target = { kind: "has-labels", target, labels, at };
      } else {
        return target;
      }
    }
  }

  /**
   * Whether the current colon starts a label test, as in `n:Label`, rather than following a map key
   * or separating slice bounds.
   */
  private isLabelTest(target: Expression): boolean {
    if (target.kind === "literal") return false;
    if (this.isName(1) || this.ahead(1).kind === "parameter") return true;
    return ["!", "(", "%", "$"].some((symbol) => this.isSymbol(symbol, 1));
  }

  private subscript(target: Expression): Expression {
    const at = this.token.start;
    this.expectSymbol("[");
    const from = this.isSymbol("..") ? undefined : this.expression();
    if (this.acceptSymbol("..")) {
      const to = this.isSymbol("]") ? undefined : this.expression();
      this.expectSymbol("]");
      return { kind: "slice", target, from, to, at };
    }
    this.expectSymbol("]");
    return { kind: "index", target, index: from as Expression, at };
  }

  private atom(): Expression {
    const { kind, text, start: at } = this.token;
    switch (kind) {
      case "integer":
        return this.integerLiteral(false);
      case "float":
        return this.floatLiteral();
      case "string":
        this.next();
        return { kind: "literal", value: text, at };
      case "parameter":
        this.next();
        return { kind: "parameter", name: text, at };
      case "word":
        return this.word();
      case "quoted":
        return this.isCall() ? this.call() : { kind: "variable", name: this.name("a name"), at };
      case "symbol":
        if (text === "(") return this.parenthesis();
        if (text === "[") return this.bracket();
        if (text === "{") return { kind: "map", entries: this.nested(() => this.mapEntries()), at };
    }
    throw this.unexpected("an expression");
  }

  private integerLiteral(negative: boolean): Expression {
    const { text, start: at } = this.next();
    const size = BigInt(text);
    if (size > INTEGER_MAX + (negative ? 1n : 0n)) {
      throw syntaxError("IntegerOverflow", `The integer ${text} does not fit into 64 bits`, at);
    }
    return { kind: "literal", value: integer(negative ? -size : size), at };
  }

  private floatLiteral(): Expression {
    const { text, start: at } = this.next();
    const value = Number(text);
    if (!Number.isFinite(value)) {
      throw syntaxError("FloatingPointOverflow", `The number ${text} is too large`, at);
    }
    return { kind: "literal", value: float(value), at };
  }

  private word(): Expression {
    const { upper, start: at } = this.token;
    const literal = LITERALS.get(upper);
    if (literal !== undefined && !this.isSymbol("(", 1)) {
      this.next();
      return { kind: "literal", value: literal.value, at };
    }
    if (upper === "CASE" && !this.isExpressionEnd(1))
      return this.nested(() => this.caseExpression());
    if (this.isSymbol("{", 1) && (upper === "EXISTS" || upper === "COUNT" || upper === "COLLECT")) {
      this.next();
      this.expectSymbol("{");
      const query = this.nested(() => this.subquery());
      this.expectSymbol("}");
      const form = upper.toLowerCase() as "exists" | "count" | "collect";
      return { kind: "subquery", form, query, at };
    }
    if (this.isSymbol("(", 1)) return this.wordWithBracket(upper, at);
    if (this.isCall()) return this.call();
    const name = this.name("a name");
    if (this.isSymbol("{") && this.isProjection()) {
      return this.mapProjection({ kind: "variable", name, at });
    }
    return { kind: "variable", name, at };
  }

  private isExpressionEnd(ahead: number): boolean {
    const { kind, text } = this.ahead(ahead);
    return kind === "end" || (kind === "symbol" && /^[)\],.}=<>+*/%:|]/.test(text));
  }

  private wordWithBracket(upper: string, at: number): Expression {
    if (QUANTIFIERS.has(upper) && this.isName(2) && this.isWord("IN", 3)) {
      return this.nested(() => this.quantifierExpression(upper, at));
    }
    if (upper === "ALLREDUCE") throw cypher25("allReduce()", at);
    if (upper === "VECTOR") throw cypher25("vector()", at);
    if (upper === "REDUCE") return this.nested(() => this.reduceExpression(at));
    if (upper === "SHORTESTPATH" || upper === "ALLSHORTESTPATHS") {
      return {
        kind: "pattern",
        pattern: this.nested(() => this.anonymousPath()),
        exists: false,
        at,
      };
    }
    if (upper === "EXISTS") {
      const pattern = this.attempt("exists", () => {
        this.next();
        this.expectSymbol("(");
        const found = this.relationshipChain();
        this.expectSymbol(")");
        return found;
      });
      if (pattern !== undefined) return { kind: "pattern", pattern, exists: true, at };
    }
    return this.call();
  }

  /** Parses a pattern. Returns undefined if it has no relationship. */
  private relationshipChain(): PathPattern | undefined {
    const pattern = this.nested(() => this.chain());
    return pattern.edges.length === 0 ? undefined : pattern;
  }

  private parenthesis(): Expression {
    const at = this.token.start;
    const close = this.closingBracket();
    if (close !== undefined && this.startsEdge(close + 1)) {
      const pattern = this.attempt("pattern", () => this.relationshipChain());
      if (pattern !== undefined) return { kind: "pattern", pattern, exists: false, at };
    }
    this.expectSymbol("(");
    const inner = this.nested(() => this.expression());
    this.expectSymbol(")");
    return inner;
  }

  private startsEdge(ahead: number): boolean {
    if (this.isSymbol("<", ahead)) return this.isSymbol("-", ahead + 1);
    const dash = this.isSymbol("-", ahead);
    return dash && (this.isSymbol("-", ahead + 1) || this.isSymbol("[", ahead + 1));
  }

  private bracket(): Expression {
    const at = this.token.start;
    if (this.isName(1) && this.isWord("IN", 2)) {
      const comprehension = this.attempt("comprehension", () => this.listComprehension());
      if (comprehension !== undefined) return comprehension;
    }
    if (this.isSymbol("(", 1) || (this.isName(1) && this.isSymbol("=", 2))) {
      const comprehension = this.attempt("pattern list", () => this.patternComprehension());
      if (comprehension !== undefined) return comprehension;
    }
    this.expectSymbol("[");
    const items: Expression[] = [];
    if (!this.isSymbol("]")) {
      this.nested(() => {
        do items.push(this.expression());
        while (this.acceptSymbol(","));
      });
    }
    this.expectSymbol("]");
    return { kind: "list", items, at };
  }

  private listComprehension(): Expression | undefined {
    const at = this.next().start;
    const variable = this.name("a variable");
    this.expectWord("IN");
    const list = this.withPipe(true, () => this.expression());
    const where = this.acceptWords("WHERE")
      ? this.withPipe(true, () => this.expression())
      : undefined;
    const map = this.acceptSymbol("|") ? this.nested(() => this.expression()) : undefined;
    if (where === undefined && map === undefined && this.isSymbol(",")) return undefined;
    this.expectSymbol("]");
    return { kind: "list-comprehension", variable, list, where, map, at };
  }

  private patternComprehension(): Expression | undefined {
    const at = this.next().start;
    const pattern = this.withPipe(true, () => this.pathPattern());
    if (pattern.edges.length === 0) return undefined;
    const where = this.acceptWords("WHERE")
      ? this.withPipe(true, () => this.expression())
      : undefined;
    this.expectSymbol("|");
    const map = this.nested(() => this.expression());
    this.expectSymbol("]");
    return { kind: "pattern-comprehension", pattern, where, map, at };
  }

  protected mapEntries(): MapEntry[] {
    this.expectSymbol("{");
    const entries: MapEntry[] = [];
    if (!this.isSymbol("}")) {
      do {
        const at = this.token.start;
        const key = this.name("a key");
        this.expectSymbol(":");
        entries.push({ key, value: this.expression(), at });
      } while (this.acceptSymbol(","));
    }
    this.expectSymbol("}");
    return entries;
  }

  /**
   * Whether the current brace starts a map projection, as in `n {.name, …}`, rather than a subquery
   * or pattern that follows a variable.
   */
  private isProjection(): boolean {
    if (this.isSymbol("}", 1) || this.isSymbol(".", 1)) return true;
    return (
      this.isName(1) && (this.isSymbol(":", 2) || this.isSymbol(",", 2) || this.isSymbol("}", 2))
    );
  }

  private mapProjection(target: Expression): Expression {
    const at = this.token.start;
    this.expectSymbol("{");
    const items: ProjectionEntry[] = [];
    if (!this.isSymbol("}")) {
      this.nested(() => {
        do items.push(this.projectionEntry());
        while (this.acceptSymbol(","));
      });
    }
    this.expectSymbol("}");
    return { kind: "map-projection", target, items, at };
  }

  private projectionEntry(): ProjectionEntry {
    const at = this.token.start;
    if (this.acceptSymbol(".")) {
      if (this.acceptSymbol("*")) return { kind: "all" };
      return { kind: "own-property", key: this.name("a property name or *") };
    }
    const name = this.name("a property, a variable or a key");
    if (!this.acceptSymbol(":")) return { kind: "own-variable", own: name, at };
    return { kind: "entry", key: name, value: this.expression() };
  }

  private caseExpression(): Expression {
    const at = this.next().start;
    const subject = this.isWord("WHEN") ? undefined : this.expression();
    const tested = subject && ({ kind: "case-subject", at: subject.at } as const);
    const branches: { when: Expression; result: Expression }[] = [];
    while (this.acceptWords("WHEN")) {
      const tests = [this.whenTest(tested)];
      while (subject !== undefined && this.acceptSymbol(",")) tests.push(this.whenTest(tested));
      this.expectWord("THEN");
      const result = this.expression();
      branches.push(...tests.map((when) => ({ when, result })));
    }
    if (branches.length === 0) throw this.unexpected("WHEN");
    const otherwise = this.acceptWords("ELSE") ? this.expression() : undefined;
    this.expectWord("END");
    return { kind: "case", subject, branches, otherwise, at };
  }

  /**
   * Parses the condition after WHEN. `CASE x WHEN 1` tests equality; in `WHEN > 1` and `WHEN IS
   * NULL`, x is the implicit left operand.
   */
  private whenTest(subject: Expression | undefined): Expression {
    const at = this.token.start;
    if (subject === undefined) return this.expression();
    if (this.token.kind === "symbol" && COMPARISONS.has(this.token.text)) {
      const operator = this.next().text as ComparisonOperator;
      return { kind: "binary", operator, left: subject, right: this.predicate(), at };
    }
    const operator = this.predicateOperator();
    if (operator !== undefined)
      return { kind: "binary", operator, left: subject, right: this.sum(), at };
    if (this.isWord("IS")) return this.isPredicate(subject, at) ?? this.expression();
    return { kind: "binary", operator: "=", left: subject, right: this.expression(), at };
  }

  private quantifierExpression(upper: string, at: number): Expression {
    this.next();
    this.expectSymbol("(");
    const variable = this.name("a variable");
    this.expectWord("IN");
    const list = this.expression();
    this.expectWord("WHERE");
    const where = this.expression();
    this.expectSymbol(")");
    const quantifier = upper.toLowerCase() as "all" | "any" | "none" | "single";
    return { kind: "quantifier", quantifier, variable, list, where, at };
  }

  private reduceExpression(at: number): Expression {
    this.next();
    this.expectSymbol("(");
    const accumulator = this.name("a variable");
    this.expectSymbol("=");
    const initial = this.expression();
    this.expectSymbol(",");
    const variable = this.name("a variable");
    this.expectWord("IN");
    const list = this.withPipe(true, () => this.expression());
    this.expectSymbol("|");
    const body = this.expression();
    this.expectSymbol(")");
    return { kind: "reduce", accumulator, initial, variable, list, body, at };
  }

  /** Whether a possibly qualified name and an opening parenthesis follow. */
  private isCall(): boolean {
    let ahead = 1;
    while (this.isSymbol(".", ahead) && this.isName(ahead + 1)) ahead += 2;
    return this.isSymbol("(", ahead);
  }

  private call(): Expression {
    const at = this.token.start;
    const name = this.dottedName("a function");
    return this.nested(() => {
      this.expectSymbol("(");
      if (this.isSymbol("*") && this.isSymbol(")", 1)) {
        this.next();
        this.next();
        return { kind: "call", name, distinct: false, star: true, arguments: [], at };
      }
      const ends = name.toLowerCase() === "trim" ? this.trimmedEnds() : undefined;
      if (ends !== undefined) return { ...ends, distinct: false, star: false, at };
      const distinct = this.acceptWords("DISTINCT");
      if (!distinct && this.isWord("ALL") && !this.isVariableHere()) this.next();
      const values: Expression[] = [];
      if (!this.isSymbol(")")) {
        do values.push(this.normalForm(name, values.length) ?? this.expression());
        while (this.acceptSymbol(","));
      }
      this.expectSymbol(")");
      return { kind: "call", name, distinct, star: false, arguments: values, at };
    });
  }

  /** Parses the keyword in `normalize(s, NFKC)` as a string. */
  private normalForm(name: string, position: number): Expression | undefined {
    if (position !== 1 || name.toLowerCase() !== "normalize" || !this.isSymbol(")", 1)) return;
    const value = NORMAL_FORMS.find((form) => this.isWord(form));
    return value && { kind: "literal", value, at: this.next().start };
  }

  /**
   * Whether the current word is a variable rather than a keyword. For example, ALL is a keyword in
   * `count(ALL x)`, but a variable in `size(all)` and `all.x`.
   */
  private isVariableHere(): boolean {
    const { kind, upper } = this.ahead(1);
    return kind === "symbol" || (kind === "word" && OPERATOR_WORDS.has(upper));
  }

  /**
   * Parses the arguments of `trim(BOTH 'x' FROM text)`, or of its LEADING and TRAILING forms, into
   * a plain function call. Returns undefined for an ordinary argument list.
   */
  private trimmedEnds(): Pick<CallExpression, "kind" | "name" | "arguments"> | undefined {
    const name = TRIMS[this.token.kind === "word" ? this.token.upper : ""];
    if (name === undefined || this.isSymbol(")", 1) || this.isSymbol(".", 1)) return undefined;
    this.next();
    const cut = this.isWord("FROM") ? [] : [this.expression()];
    this.expectWord("FROM");
    const text = this.expression();
    this.expectSymbol(")");
    return { kind: "call", name, arguments: [text, ...cut] };
  }

  protected dottedName(what: string): string {
    let name = this.name(what);
    while (this.acceptSymbol(".")) name += `.${this.name(what)}`;
    return name;
  }
}

const TRIMS: Readonly<Record<string, string>> = {
  BOTH: "btrim",
  LEADING: "ltrim",
  TRAILING: "rtrim",
};

const TYPE_WORDS: ReadonlySet<string> = new Set([
  "TIME",
  "DATETIME",
  "TIMESTAMP",
  "VALUE",
  "INTEGER",
]);

const LITERALS: ReadonlyMap<string, { readonly value: Value }> = new Map<string, { value: Value }>([
  ["NULL", { value: null }],
  ["TRUE", { value: true }],
  ["FALSE", { value: false }],
  ["INF", { value: Infinity }],
  ["INFINITY", { value: Infinity }],
  ["NAN", { value: Number.NaN }],
]);
