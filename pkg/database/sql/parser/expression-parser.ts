import { SqlError, syntaxError, unsupported } from "../errors.ts";
import { SIDE_EFFECT_FUNCTIONS } from "../functions/session-calls.ts";
import type {
  Expression,
  Frame,
  FrameBound,
  FunctionCall,
  Ordering,
  Select,
  TypeRef,
  Window,
} from "./ast.ts";
import {
  hasPrecisionBeforeString,
  parseIntervalArguments,
  parseIntervalLiteral,
} from "./temporal-literals.ts";
import { DEPTH_MAX, TokenCursor } from "./token-cursor.ts";

/** PostgreSQL's operator precedence; a higher number binds more tightly. */
const PRECEDENCE = {
  or: 1,
  and: 2,
  not: 3,
  is: 4,
  compare: 5,
  match: 6,
  other: 7,
  add: 8,
  multiply: 9,
  power: 10,
  zone: 11,
  sign: 12,
} as const;

const COMPARISONS = new Set(["<", ">", "=", "<=", ">=", "<>", "!="]);
const OPERATOR_PRECEDENCE: Readonly<Record<string, number>> = {
  "+": PRECEDENCE.add,
  "-": PRECEDENCE.add,
  "*": PRECEDENCE.multiply,
  "/": PRECEDENCE.multiply,
  "%": PRECEDENCE.multiply,
  "^": PRECEDENCE.power,
};

const QUERY_STARTS = new Set(["select", "with", "table"]);
const QUERY_CONTINUATIONS = new Set(
  ") union intersect except order limit offset fetch for".split(" "),
);

/** Calls with a syntax of their own. */
const UNSUPPORTED_FORMS = new Set(
  `grouping normalize treat xmlconcat xmlelement xmlexists xmlforest xmlparse xmlpi xmlroot
   xmlserialize`.split(/\s+/),
);

/** Functions that are called without parentheses. */
const WITHOUT_PARENTHESES = new Set([
  "current_date",
  "current_timestamp",
  "localtimestamp",
  "current_time",
  "localtime",
  "current_user",
  "session_user",
  "user",
  "current_role",
  "current_catalog",
  "current_schema",
]);

/** Multi-word type names and their canonical names. */
const MULTI_WORD_TYPES: readonly (readonly [words: readonly string[], name: string])[] = [
  [["double", "precision"], "float8"],
  [["character", "varying"], "varchar"],
  [["char", "varying"], "varchar"],
  [["national", "character", "varying"], "varchar"],
  [["national", "character"], "character"],
  [["bit", "varying"], "varbit"],
  [["timestamp", "with", "time", "zone"], "timestamptz"],
  [["timestamp", "without", "time", "zone"], "timestamp"],
  [["time", "with", "time", "zone"], "timetz"],
  [["time", "without", "time", "zone"], "time"],
];

/** These keywords mean `bpchar`, unlike the name `"char"`. */
const CHARACTER_TYPES = [["char"], ["character"], ["national", "character"]];

/** Parses expressions by precedence climbing. The subclass parses subqueries. */
export abstract class ExpressionParser extends TokenCursor {
  /** The current statement locks rows, has side effects or needs the session. */
  protected hasEffects = false;
  /**
   * The current statement changes a sequence or locks rows, which a read-only transaction forbids.
   */
  protected needsWriteAccess = false;

  abstract select(): Select;

  isSelect(): boolean {
    let ahead = 0;
    while (this.isSymbol("(", ahead)) ahead += 1;
    const { kind, text } = this.peek(ahead);
    return kind === "word" && ["select", "values", "with", "table"].includes(text);
  }

  /** Whether the parentheses that open at `ahead` hold a query, unlike `((SELECT 1) + 1)`. */
  isSubquery(ahead = 0): boolean {
    if (!this.isSymbol("(", ahead)) return false;
    if (!this.isSymbol("(", ahead + 1)) {
      const { kind, text } = this.peek(ahead + 1);
      if (kind !== "word") return false;
      return text === "values" ? this.isSymbol("(", ahead + 2) : QUERY_STARTS.has(text);
    }
    if (ahead > DEPTH_MAX || !this.isSubquery(ahead + 1)) return false;
    const { kind, text } = this.peek(this.#closing(ahead + 1) + 1);
    return (kind === "word" || kind === "symbol") && QUERY_CONTINUATIONS.has(text);
  }

  /** Finds the parenthesis that closes the one at `ahead`. */
  #closing(ahead: number): number {
    for (let [at, depth] = [ahead, 0]; ; at += 1) {
      depth += this.isSymbol("(", at) ? 1 : this.isSymbol(")", at) ? -1 : 0;
      if (depth === 0 || this.peek(at).kind === "end") return at;
    }
  }

  #subqueryOr<T>(other: () => T): Select | T {
    return this.inParentheses<Select | T>(this.isSubquery() ? () => this.select() : other);
  }

  expression(minPrecedence = 0): Expression {
    return this.nested(() => {
      let left = this.#prefix();
      for (;;) {
        const more = this.#infix(left, minPrecedence);
        if (more === undefined) return left;
        left = more;
      }
    });
  }

  orderings(): readonly Ordering[] {
    return this.list(() => {
      const by = this.expression();
      if (this.isWord("using")) throw unsupported("ORDER BY … USING", this.token.position);
      const isDescending = this.takeOneOf("asc", "desc") === "desc";
      const nulls = this.takeWord("nulls") ? this.takeOneOf("first", "last") : null;
      if (nulls === undefined) throw this.unexpected();
      return { by, isDescending, nulls: nulls as Ordering["nulls"] };
    });
  }

  /** @param length - of the keyword `char` without one */
  typeRef(length: readonly number[] = [1]): TypeRef {
    const { position } = this.token;
    const isCharacter = CHARACTER_TYPES.some((words) => this.isWord(...words));
    const given = this.#typeName();
    const isPadded = isCharacter && given !== "varchar";
    const name = isPadded ? "bpchar" : given;
    const modifiers = this.isSymbol("(")
      ? this.inParentheses(() =>
          this.list(() => (this.takeSymbol("-") ? -1 : 1) * Number(this.#number())),
        )
      : isPadded
        ? length
        : [];
    // The time zone clause follows the precision, as in `timestamp(3) with time zone`.
    const isZoned = name === "timestamp" && this.takeWord("with", "time", "zone");
    if (!isZoned && /^time/.test(name)) this.takeWord("without", "time", "zone");
    let isArray = this.takeWord("array");
    while (this.takeSymbol("[")) {
      if (this.token.kind === "number") this.next();
      this.expectSymbol("]");
      isArray = true;
    }
    return { name: isZoned ? "timestamptz" : name, isArray, modifiers, position };
  }

  #number(): string {
    if (this.token.kind !== "number") throw this.unexpected();
    return this.next().text;
  }

  #typeName(): string {
    if (this.isWord("interval")) return this.#intervalType();
    const long = MULTI_WORD_TYPES.find(([words]) => this.takeWord(...words));
    if (long !== undefined) return long[1];
    const path = this.path();
    const [schema, name] = path.length > 1 ? path.slice(-2) : [undefined, path[0]];
    if (schema !== undefined && schema.text !== "pg_catalog")
      throw unsupported(`The type ${schema.text}.${name?.text}`, this.token.position);
    return name?.text as string;
  }

  #intervalType(): string {
    this.next();
    const unit = this.takeOneOf("year", "month", "day", "hour", "minute", "second");
    if (unit !== undefined) throw unsupported("Fields of INTERVAL", this.token.position);
    return "interval";
  }

  #infix(left: Expression, minPrecedence: number): Expression | undefined {
    const { kind, text, position } = this.token;
    if (kind === "word") return this.#wordInfix(left, minPrecedence);
    if (kind !== "symbol") return undefined;
    if (text === "::") {
      this.next();
      return { kind: "cast", of: left, type: this.typeRef(), position };
    }
    if (text === "[") return this.#item(left);
    if (text === ".") throw unsupported("Selecting a field of a composite value", position);
    if (text === "=>") return undefined;
    if (!/^[+\-*/<>=~!@#%^&|`?]/.test(text)) return undefined;
    const isComparison = COMPARISONS.has(text);
    const precedence = isComparison
      ? PRECEDENCE.compare
      : (OPERATOR_PRECEDENCE[text] ?? PRECEDENCE.other);
    if (precedence <= minPrecedence) return undefined;
    this.next();
    return this.#operation(text === "!=" ? "<>" : text, left, precedence, position);
  }

  #operation(operator: string, left: Expression, precedence: number, position: number): Expression {
    const quantifier = this.isSymbol("(", 1) ? this.takeOneOf("any", "some", "all") : undefined;
    if (quantifier === undefined) {
      const right = this.expression(precedence);
      // Comparisons are non-associative: `a < b < c` is a syntax error.
      const isChain = precedence === PRECEDENCE.compare && COMPARISONS.has(this.token.text);
      if (isChain && this.token.kind === "symbol") throw this.unexpected();
      return { kind: "operator", operator, left, right, position };
    }
    const right = this.#subqueryOr(() => this.expression());
    return { kind: "each", operator, left, right, isAll: quantifier === "all", position };
  }

  #item(of: Expression): Expression {
    const { position } = this.next();
    if (this.isSymbol(":")) throw unsupported("Array slices", position);
    const index = this.expression();
    if (this.isSymbol(":")) throw unsupported("Array slices", position);
    this.expectSymbol("]");
    return { kind: "item", of, index, position };
  }

  #wordInfix(left: Expression, minPrecedence: number): Expression | undefined {
    const { text, position } = this.token;
    const isNegated = text === "not";
    const word = isNegated ? this.peek().text : text;
    if (["between", "in", "like", "ilike", "similar"].includes(word)) {
      if (minPrecedence >= PRECEDENCE.match) return undefined;
      if (isNegated) this.next();
      return this.#match(left, isNegated, position);
    }
    if (isNegated) return undefined;
    switch (text) {
      case "or":
      case "and":
        return this.#logic(text, left, minPrecedence);
      case "is":
      case "isnull":
      case "notnull":
        return minPrecedence >= PRECEDENCE.is ? undefined : this.#is(left);
      case "at":
        if (minPrecedence >= PRECEDENCE.zone || !this.takeWord("at", "time", "zone"))
          return undefined;
        return call("timezone", [this.expression(PRECEDENCE.zone), left], position);
      case "collate":
        return this.#collate(left);
      case "operator":
        return minPrecedence >= PRECEDENCE.other ? undefined : this.#namedOperator(left);
      case "overlaps":
        return this.#overlaps(left);
      default:
        return undefined;
    }
  }

  #overlaps(left: Expression): Expression {
    const { position } = this.next();
    const bounds = [left, this.#prefix()].flatMap((period) => {
      if (period.kind === "row" && period.items.length === 2) return period.items;
      throw syntaxError("OVERLAPS needs two values on each side", position);
    });
    return call("overlaps", bounds, position);
  }

  #logic(kind: "and" | "or", left: Expression, minPrecedence: number): Expression | undefined {
    if (PRECEDENCE[kind] <= minPrecedence) return undefined;
    const { position } = this.token;
    const parts = [left];
    while (this.takeWord(kind)) parts.push(this.expression(PRECEDENCE[kind]));
    return { kind, parts, position };
  }

  /** Parses `OPERATOR(pg_catalog.~)`, which psql generates. */
  #namedOperator(left: Expression): Expression {
    const { position } = this.next();
    const operator = this.inParentheses(() => {
      if (this.takeWord("pg_catalog")) this.expectSymbol(".");
      return this.next().text;
    });
    return this.#operation(operator, left, PRECEDENCE.other, position);
  }

  /**
   * Strings are always ordered by code point, so only collations equivalent to "C" are accepted.
   */
  #collate(left: Expression): Expression {
    const { position } = this.next();
    const name = this.path().at(-1)?.text ?? "";
    if (["default", "c", "posix", "ucs_basic", "c.utf-8"].includes(name.toLowerCase())) return left;
    throw unsupported(`The collation ${name}`, position, 'strings are ordered as by COLLATE "C"');
  }

  #match(left: Expression, isNot: boolean, position: number): Expression {
    const { text } = this.next();
    const found = this.#matching(text, left, isNot, position);
    // IN and ANY/ALL expressions already include the NOT, so do not negate them again. In `NOT LIKE
    // ALL`, the NOT applies to each comparison, not to the overall result.
    const isNegated = found.kind === "in" || found.kind === "each";
    return isNegated || !isNot ? found : { kind: "not", of: found, position };
  }

  #matching(word: string, left: Expression, isNot: boolean, position: number): Expression {
    if (word === "in") {
      const items = this.#subqueryOr(() => this.list(() => this.expression()));
      return { kind: "in", of: left, items, isNot, position };
    }
    if (word === "between") return this.#between(left, position);
    if (word === "similar") {
      this.expectWord("to");
      return call("similar_to", [left, ...this.#pattern()], position);
    }
    const quantifier = this.isSymbol("(", 1) ? this.takeOneOf("any", "some", "all") : undefined;
    if (quantifier !== undefined) {
      const right = this.#subqueryOr(() => this.expression());
      const operator = (isNot ? "!" : "") + (word === "like" ? "~~" : "~~*");
      return { kind: "each", operator, left, right, isAll: quantifier === "all", position };
    }
    return call(word, [left, ...this.#pattern()], position);
  }

  #pattern(): readonly Expression[] {
    const pattern = this.expression(PRECEDENCE.match);
    return this.takeWord("escape") ? [pattern, this.expression(PRECEDENCE.match)] : [pattern];
  }

  #between(left: Expression, position: number): Expression {
    const isSymmetric = this.takeWord("symmetric");
    if (!isSymmetric) this.takeWord("asymmetric");
    const low = this.expression(PRECEDENCE.match);
    this.expectWord("and");
    const high = this.expression(PRECEDENCE.match);
    const within = (a: Expression, b: Expression): Expression => ({
      kind: "and",
      parts: [
        { kind: "operator", operator: ">=", left, right: a, position },
        { kind: "operator", operator: "<=", left, right: b, position },
      ],
      position,
    });
    if (!isSymmetric) return within(low, high);
    return { kind: "or", parts: [within(low, high), within(high, low)], position };
  }

  #is(of: Expression): Expression {
    const { text, position } = this.next();
    if (text !== "is") return { kind: "is", of, what: "null", isNot: text === "notnull", position };
    const isNot = this.takeWord("not");
    if (this.takeWord("distinct", "from")) {
      const right = this.expression(PRECEDENCE.is);
      return { kind: "distinct", left: of, right, isNot, position };
    }
    const what = this.takeOneOf("null", "true", "false", "unknown");
    if (what === undefined) {
      const test = this.takeOneOf("document", "normalized", "nfc", "nfd", "nfkc", "nfkd");
      throw test ? unsupported(`IS ${test.toUpperCase()}`, position) : this.unexpected();
    }
    return { kind: "is", of, what: what as "null", isNot, position };
  }

  #prefix(): Expression {
    const { kind, text, position } = this.token;
    if (kind === "text") return this.#stringLiteral();
    if (kind === "number") {
      this.next();
      return { kind, value: text, position };
    }
    if (kind === "parameter") {
      this.next();
      return { kind, index: Number(text), position };
    }
    if (kind === "symbol") return this.#symbolPrefix();
    if (kind === "word") {
      const found = this.#wordPrefix(text, position);
      if (found !== undefined) return found;
    }
    return this.#named();
  }

  #symbolPrefix(): Expression {
    const { text, position } = this.token;
    if (text === "(") return this.#parentheses();
    if (text === "*") {
      this.next();
      return { kind: "all", of: [], position };
    }
    if (text === "-" || text === "+") {
      this.next();
      const right = this.expression(PRECEDENCE.sign);
      if (text === "-" && right.kind === "number") {
        const { value } = right;
        return { ...right, value: value.startsWith("-") ? value.slice(1) : `-${value}` };
      }
      return text === "+"
        ? right
        : { kind: "operator", operator: "-", left: null, right, position };
    }
    if (!/^(?:[~!@|#?&`]|[-<>].)/.test(text) || COMPARISONS.has(text)) throw this.unexpected();
    this.next();
    const right = this.expression(PRECEDENCE.other);
    return { kind: "operator", operator: text, left: null, right, position };
  }

  #parentheses(): Expression {
    const { position } = this.token;
    if (this.isSubquery())
      return { kind: "subquery", select: this.inParentheses(() => this.select()), position };
    const items = this.inParentheses(() => this.list(() => this.expression()));
    const value: Expression =
      items.length === 1 ? (items[0] as Expression) : { kind: "row", items, position };
    return this.isSymbol(".") ? this.#field(value) : value;
  }

  /** Only the fields of `information_schema._pg_expandarray`, which JDBC reads, can be selected. */
  #field(record: Expression): Expression {
    const { position } = this.next();
    const name = this.takeOneOf("x", "n");
    if (name !== undefined && record.kind === "call" && record.name === "_pg_expandarray")
      return call(name === "x" ? "unnest" : "_pg_expandarray_n", record.arguments, position);
    if (name === undefined || record.kind !== "column")
      throw unsupported("Fields of composite values", position);
    return call("_expanded_field", [record, { kind: "text", value: name, position }], position);
  }

  #wordPrefix(word: string, position: number): Expression | undefined {
    switch (word) {
      case "null":
      case "default":
        this.next();
        return { kind: word, position };
      case "true":
      case "false":
        this.next();
        return { kind: "boolean", value: word === "true", position };
      case "not":
        this.next();
        return { kind: "not", of: this.expression(PRECEDENCE.not), position };
      case "case":
        return this.#case();
      case "array":
        return this.#array();
      default:
    }
    if (WITHOUT_PARENTHESES.has(word) && !this.isSymbol(".", 1)) return this.#withoutParentheses();
    if (word === "interval" && (this.peek().kind === "text" || hasPrecisionBeforeString(this)))
      return this.#intervalLiteral();
    if (this.isWord("collation", "for")) throw unsupported("COLLATION FOR", position);
    if (hasPrecisionBeforeString(this)) return this.#castLiteral(position);
    if (this.isSymbol("(", 1)) return this.#keywordFunction(word, position);
    return this.#typedLiteral(position);
  }

  #withoutParentheses(): Expression {
    const { text, position } = this.next();
    if (this.isSymbol("(") && /time/.test(text)) {
      const value = this.inParentheses(() => this.#number());
      return call(text, [{ kind: "number", value, position }], position);
    }
    if (this.takeSymbol("(")) this.expectSymbol(")");
    return call(text, [], position);
  }

  /** Parses a typed literal such as `DATE '2024-01-01'`; returns undefined for an ordinary name. */
  #typedLiteral(position: number): Expression | undefined {
    const isLong = MULTI_WORD_TYPES.some(([words]) => {
      return this.isWord(...words) && this.peek(words.length).kind === "text";
    });
    if (!isLong && this.peek().kind !== "text") return undefined;
    return this.#castLiteral(position);
  }

  #castLiteral(position: number): Expression {
    const type = this.typeRef([]);
    if (this.token.kind !== "text") throw this.unexpected();
    return { kind: "cast", of: this.#stringLiteral(), type, position };
  }

  #stringLiteral({ text: value, position } = this.next()): Expression {
    const source = this.storedSource;
    if (source === undefined) return { kind: "text", value, position };
    return { kind: "text", value, position, stored: { source, position } };
  }

  #intervalLiteral(): Expression {
    const { position } = this.next();
    const { token } = this;
    const { text, fields } = parseIntervalLiteral(this);
    const string = (value: string): Expression => ({ kind: "text", value, position });
    if (fields === undefined) {
      const type = { name: "interval", isArray: false, modifiers: [], position };
      return { kind: "cast", of: this.#stringLiteral(token), type, position };
    }
    const precision: Expression = { kind: "number", value: `${fields.precision}`, position };
    return call(
      "interval",
      [...[text, fields.first, fields.last].map(string), precision],
      position,
    );
  }

  #case(): Expression {
    const { position } = this.next();
    const of = this.isWord("when") ? null : this.expression();
    const branches: { when: Expression; result: Expression }[] = [];
    while (this.takeWord("when")) {
      const when = this.expression();
      this.expectWord("then");
      branches.push({ when, result: this.expression() });
    }
    if (branches.length === 0) throw this.unexpected();
    const otherwise = this.takeWord("else") ? this.expression() : null;
    this.expectWord("end");
    return { kind: "case", of, branches, otherwise, position };
  }

  #array(): Expression {
    const { position } = this.next();
    if (this.isSymbol("("))
      return { kind: "array-of", select: this.inParentheses(() => this.select()), position };
    return this.#arrayItems(position);
  }

  #arrayItems(position: number): Expression {
    this.expectSymbol("[");
    const item = () =>
      this.isSymbol("[") ? this.nested(() => this.#arrayItems(position)) : this.expression();
    const items = this.isSymbol("]") ? [] : this.list(item);
    this.expectSymbol("]");
    return { kind: "array", items, position };
  }

  /** Parses functions with keywords between their arguments, such as `EXTRACT(… FROM …)`. */
  #keywordFunction(word: string, position: number): Expression | undefined {
    const inside = <T>(content: () => T): T => {
      this.next();
      return this.inParentheses(content);
    };
    switch (word) {
      case "exists":
        return { kind: "exists", select: inside(() => this.select()), position };
      case "cast":
        return inside(() => {
          const of = this.expression();
          this.expectWord("as");
          return { kind: "cast", of, type: this.typeRef(), position };
        });
      case "extract":
        return inside(() => {
          const { text, position: at } = this.next();
          this.expectWord("from");
          const field: Expression = { kind: "text", value: text, position: at };
          return call("extract", [field, this.expression()], position);
        });
      case "position":
        return inside(() => {
          const part = this.expression(PRECEDENCE.match);
          this.expectWord("in");
          return call("position", [this.expression(), part], position);
        });
      case "substring":
        return inside(() => this.#substring(position));
      case "trim":
        return inside(() => this.#trim(position));
      case "row":
        if (this.isSymbol(")", 2)) throw unsupported("A row without fields", position);
        return { kind: "row", items: inside(() => this.list(() => this.expression())), position };
      case "overlay":
        return inside(() => this.#overlay(position));
      case "make_interval":
        return call(
          word,
          inside(() => parseIntervalArguments(this, () => this.expression())),
          position,
        );
      default:
        if (UNSUPPORTED_FORMS.has(word)) throw unsupported(word.toUpperCase(), position);
        return undefined;
    }
  }

  #substring(position: number): Expression {
    const of = this.expression(PRECEDENCE.match);
    if (this.takeSymbol(","))
      return call("substring", [of, ...this.list(() => this.expression())], position);
    if (this.takeWord("similar")) return call("substring", [of, ...this.#pattern()], position);
    const early = this.takeWord("for") ? this.expression() : undefined;
    const from = this.takeWord("from") ? this.expression() : undefined;
    const count = early ?? (this.takeWord("for") ? this.expression() : undefined);
    if (count === undefined && from === undefined) throw this.unexpected();
    const first: Expression = from ?? { kind: "number", value: "1", position };
    return call("substring", count === undefined ? [of, first] : [of, first, count], position);
  }

  #overlay(position: number): Expression {
    const args = [this.expression()];
    if (this.takeSymbol(",")) args.push(...this.list(() => this.expression()));
    else {
      for (const word of ["placing", "from"]) {
        this.expectWord(word);
        args.push(this.expression());
      }
      if (this.takeWord("for")) args.push(this.expression());
    }
    return call("overlay", args, position);
  }

  #trim(position: number): Expression {
    const side = this.takeOneOf("both", "leading", "trailing") ?? "both";
    const name = { both: "btrim", leading: "ltrim", trailing: "rtrim" }[side] as string;
    if (this.takeWord("from"))
      return call(
        name,
        this.list(() => this.expression()),
        position,
      );
    const first = this.expression();
    if (this.takeWord("from")) return call(name, [this.expression(), first], position);
    return call(name, this.takeSymbol(",") ? [first, this.expression()] : [first], position);
  }

  /** Parses a column reference or a function call. */
  #named(): Expression {
    const { position } = this.token;
    const isCall = this.isSymbol("(", 1) && this.token.kind === "word";
    const path = isCall ? [this.label()] : this.path();
    if (this.isSymbol("(")) {
      const name = path.at(-1)?.text as string;
      const schema = path.length > 1 ? path.at(-2)?.text : "pg_catalog";
      // A dump qualifies the functions of extensions with the schema that they were installed in.
      const isExtension = name === "uuid_generate_v4" || name === "gen_random_uuid";
      if (schema !== "pg_catalog" && schema !== "information_schema" && !isExtension)
        throw unsupported(`The function ${schema}.${name}`, position);
      return this.functionCall(name, position);
    }
    if (!this.isSymbol(".")) return { kind: "column", path, position };
    this.next();
    this.expectSymbol("*");
    return { kind: "all", of: path, position };
  }

  functionCall(name: string, position: number): FunctionCall {
    this.hasEffects ||= SIDE_EFFECT_FUNCTIONS.includes(name);
    this.needsWriteAccess ||= name === "nextval" || name === "setval";
    this.expectSymbol("(");
    const isStar = this.takeSymbol("*");
    const isDistinct = this.takeWord("distinct");
    if (!isDistinct) this.takeWord("all");
    const isEmpty = isStar || this.isSymbol(")");
    const args = isEmpty ? [] : this.list(() => this.#argument());
    const order = this.takeWord("order", "by") ? this.orderings() : [];
    this.expectSymbol(")");
    const within = this.takeWord("within", "group")
      ? this.inParentheses(() => {
          this.expectWord("order", "by");
          return this.orderings();
        })
      : [];
    const filter = this.takeWord("filter")
      ? this.inParentheses(() => {
          this.expectWord("where");
          return this.expression();
        })
      : null;
    const over = this.takeWord("over") ? (this.isSymbol("(") ? this.window() : this.name()) : null;
    const more = { isStar, isDistinct, order, within, filter, over, position };
    return { kind: "call", name, arguments: args, ...more };
  }

  #argument(): Expression {
    if (this.isWord("variadic")) throw unsupported("VARIADIC", this.token.position);
    const argument = this.expression();
    if (this.isSymbol("=>") || this.isSymbol(":="))
      throw unsupported("Named arguments", this.token.position);
    return argument;
  }

  window(): Window {
    return this.inParentheses(() => {
      const isNamed = this.isName() && !this.isWord("partition") && !this.#isFrame();
      const base = isNamed ? this.name() : null;
      const partition = this.takeWord("partition", "by") ? this.list(() => this.expression()) : [];
      const order = this.takeWord("order", "by") ? this.orderings() : [];
      return { base, partition, order, frame: this.#frame() };
    });
  }

  #isFrame(): boolean {
    return this.isWord("rows") || this.isWord("range") || this.isWord("groups");
  }

  #frame(): Frame | null {
    if (!this.#isFrame()) return null;
    const { text, position } = this.next();
    const isRange = this.takeWord("between");
    const start = this.#frameBound();
    if (isRange) this.expectWord("and");
    const end = isRange ? this.#frameBound() : CURRENT_ROW;
    const exclusion = this.takeWord("exclude")
      ? EXCLUSIONS.find((one) => this.takeWord(...one.split(" ")))
      : "no others";
    if (exclusion === undefined) throw this.unexpected();
    const isReversed =
      DIRECTIONS.indexOf(start.direction) > DIRECTIONS.indexOf(end.direction) ||
      (start.direction === "following" && start.offset === null) ||
      (end.direction === "preceding" && end.offset === null);
    if (isReversed) throw new SqlError("42P20", "frame cannot start after its end", { position });
    return { mode: text as Frame["mode"], start, end, exclusion, position };
  }

  #frameBound(): FrameBound {
    if (this.takeWord("current", "row")) return CURRENT_ROW;
    const offset = this.takeWord("unbounded") ? null : this.expression();
    const direction = this.takeOneOf("preceding", "following");
    if (direction === undefined) throw this.unexpected();
    return { direction: direction as FrameBound["direction"], offset };
  }
}

const CURRENT_ROW: FrameBound = { direction: "current row", offset: null };
const DIRECTIONS = ["preceding", "current row", "following"] as const;
const EXCLUSIONS = ["no others", "current row", "group", "ties"] as const;

/** Builds the plain function call that a special syntax stands for. */
export function call(name: string, args: readonly Expression[], position: number): FunctionCall {
  const none = {
    isStar: false,
    isDistinct: false,
    order: [],
    within: [],
    filter: null,
    over: null,
  };
  return { kind: "call", name, arguments: args, ...none, position };
}
