import { syntaxError } from "../errors.ts";
import { suggest } from "../nearest.ts";
import { cypher25 } from "../out-of-scope.ts";
import {
  refuseAdministration,
  refusePrivileges,
  unsupportedAdministration,
} from "./administration.ts";
import type {
  Clause,
  DynamicLabels,
  Expression,
  PathPattern,
  ProcedureClause,
  Projection,
  ProjectionItem,
  Query,
  RemoveItem,
  SetItem,
  ShowCommand,
  ShowTarget,
  SingleQuery,
  SortItem,
  Statement,
  SubqueryClause,
  TransactionsOption,
} from "./ast.ts";
import { ExpressionParser } from "./expression-parser.ts";
import { SHOW_MODIFIERS, SHOW_TARGETS, showFilters } from "./show-targets.ts";

const CLAUSES = [
  "MATCH",
  "OPTIONAL MATCH",
  "UNWIND",
  "WITH",
  "RETURN",
  "CREATE",
  "MERGE",
  "SET",
  "REMOVE",
  "DELETE",
  "DETACH DELETE",
  "FOREACH",
  "CALL",
  "LOAD CSV",
  "FINISH",
  "SHOW",
  "TERMINATE",
  "UNION",
  "ORDER BY",
  "WHERE",
  "SKIP",
  "LIMIT",
];

/** Unsupported Neo4j clauses, with the alternative to suggest. */
const UNSUPPORTED_CLAUSES: Readonly<Record<string, string>> = {
  USE: "the session chooses the database",
  USING: "write CALL { … } IN TRANSACTIONS OF 1000 ROWS",
  START: "write MATCH",
};

/** Parses clauses and queries. */
export class QueryParser extends ExpressionParser {
  /** The database that the statement's USE clauses name. */
  protected usedDatabase: Statement["database"];

  protected query(): Query {
    const at = this.token.start;
    const parts = [this.singleQuery()];
    const unions: { all: boolean; at: number }[] = [];
    while (this.isWord("UNION")) {
      const union = this.next();
      const all = this.acceptWords("ALL");
      if (!all) this.acceptWords("DISTINCT");
      unions.push({ all, at: union.start });
      parts.push(this.singleQuery());
    }
    return { parts, unions, at };
  }

  /** Parses the body of `EXISTS { … }`: a full query, or patterns with an optional WHERE. */
  protected subquery(): Query {
    const at = this.token.start;
    const isPattern =
      this.isSymbol("(") || this.isSelector() || (this.isName() && this.isSymbol("=", 1));
    if (!isPattern) return this.query();
    const match = this.matchBody(at, false);
    return { parts: [{ clauses: [match], at }], unions: [], at };
  }

  private singleQuery(): SingleQuery {
    const at = this.token.start;
    this.use();
    if (this.isSymbol("{")) throw cypher25("A query in braces", this.token.start);
    const clauses: Clause[] = [];
    while (!this.isQueryEnd()) clauses.push(this.clause());
    if (clauses.length === 0) throw this.unexpected("a clause such as MATCH, CREATE or RETURN");
    return { clauses, at };
  }

  /** Parses a USE clause, if there is one. */
  protected use(): void {
    if (!this.acceptWords("USE")) return;
    const at = this.token.start;
    const name = this.name("a database");
    const database = name.toLowerCase();
    if (database !== "neo4j" && database !== "system") {
      const message = `Database ${name} does not exist; the databases are neo4j and system, and several graph databases are not supported`;
      throw syntaxError("DatabaseNotFound", message, at);
    }
    this.usedDatabase ??= database;
    if (this.usedDatabase !== database)
      throw syntaxError("UnexpectedSyntax", "A statement can use only one database", at);
  }

  private isQueryEnd(): boolean {
    if (this.token.kind === "end" || this.isWord("UNION")) return true;
    return this.isSymbol("}") || this.isSymbol(";") || this.isSymbol(")");
  }

  protected clause(): Clause {
    const { start: at, upper } = this.token;
    switch (this.token.kind === "word" ? upper : "") {
      case "MATCH":
        this.next();
        return this.matchBody(at, false);
      case "OPTIONAL":
        this.next();
        if (this.isWord("CALL")) return this.callClause(at, true);
        this.expectWord("MATCH");
        return this.matchBody(at, true);
      case "UNWIND":
        return this.unwind(at);
      case "WITH":
        this.next();
        return { kind: "with", projection: this.projection(true), at };
      case "RETURN":
        this.next();
        return { kind: "return", projection: this.projection(false), at };
      case "FILTER":
      case "LET":
        return this.shorthand(at, upper);
      case "ORDER":
      case "SKIP":
      case "OFFSET":
      case "LIMIT": {
        const projection = { distinct: false, star: true, items: [], ...this.ordering(false), at };
        return { kind: "with", projection, at };
      }
      case "FINISH":
        this.next();
        return { kind: "finish", at };
      case "CREATE":
      case "INSERT":
        this.next();
        return { kind: "create", patterns: this.patterns(), at };
      case "MERGE":
        return this.merge(at);
      case "SET":
        this.next();
        return { kind: "set", items: this.setItems(), at };
      case "REMOVE":
        this.next();
        return { kind: "remove", items: this.removeItems(), at };
      case "DELETE":
      case "DETACH":
      case "NODETACH":
        return this.deleteClause(at);
      case "FOREACH":
        return this.foreach(at);
      case "CALL":
        return this.callClause(at, false);
      case "LOAD":
        return this.loadCsv(at);
      case "SHOW":
      case "TERMINATE":
        return { kind: "show", show: this.show(), at };
      default:
        throw this.unknownClause();
    }
  }

  /**
   * Parses FILTER or LET into the equivalent WITH clause: `FILTER x` becomes `WITH * WHERE x`, and
   * `LET a = x` becomes `WITH *, x AS a`.
   */
  private shorthand(at: number, word: string): Clause {
    this.next();
    const items: ProjectionItem[] = [];
    let where: Expression | undefined;
    if (word === "FILTER") {
      this.acceptWords("WHERE");
      where = this.expression();
    } else {
      do {
        const start = this.token.start;
        const name = this.name("a variable");
        this.expectSymbol("=");
        items.push({ expression: this.expression(), alias: name, name, at: start });
      } while (this.acceptSymbol(","));
    }
    const projection = { distinct: false, star: true, items, orderBy: [], where, at };
    return { kind: "with", projection, at };
  }

  private unknownClause(): Error {
    const { kind, text, start } = this.token;
    const newer = (["NEXT", "WHEN", "ELSE", "SEARCH", "FOR"] as const).find((word) =>
      this.isWord(word),
    );
    if (newer !== undefined) return cypher25(newer, start);
    if (this.isWord("GROUP") && this.isWord("BY", 1)) return cypher25("GROUP BY", start);
    const instead = kind === "word" ? UNSUPPORTED_CLAUSES[text.toUpperCase()] : undefined;
    if (instead !== undefined) {
      return syntaxError("UnexpectedSyntax", `${text} is not supported: ${instead}`, start);
    }
    const hint = kind === "word" ? suggest(text, CLAUSES) : "";
    if (hint === "") return this.unexpected("a clause such as MATCH, CREATE or RETURN");
    return syntaxError("UnexpectedSyntax", `Invalid input '${text}'${hint}`, start);
  }

  private matchBody(at: number, optional: boolean): Clause {
    const repeatable = this.matchMode("REPEATABLE", "ELEMENT");
    if (!repeatable) this.matchMode("DIFFERENT", "RELATIONSHIP");
    const patterns = this.patterns();
    while (this.isWord("USING")) this.hint();
    const where = this.acceptWords("WHERE") ? this.expression() : undefined;
    return { kind: "match", optional, repeatable, patterns, where, at };
  }

  private matchMode(mode: string, element: string): boolean {
    if (this.acceptWords(mode, `${element}S`)) return true;
    return this.acceptWords(mode, element, "BINDINGS") || this.acceptWords(mode, element);
  }

  /** Planner hints are parsed and ignored. */
  private hint(): void {
    this.expectWord("USING");
    if (this.isWord("INDEX", 1)) this.next();
    if (this.acceptWords("SCAN") || this.acceptWords("INDEX")) {
      this.acceptWords("SEEK");
      this.name("a variable");
      this.expectSymbol(":");
      this.name("a label");
      if (this.isSymbol("(")) this.nameList();
    } else {
      this.expectWord("JOIN");
      this.expectWord("ON");
      do this.name("a variable");
      while (this.acceptSymbol(","));
    }
  }

  protected nameList(): string[] {
    this.expectSymbol("(");
    const names: string[] = [];
    do names.push(this.name("a name"));
    while (this.acceptSymbol(","));
    this.expectSymbol(")");
    return names;
  }

  private unwind(at: number): Clause {
    this.next();
    const list = this.expression();
    this.expectWord("AS");
    return { kind: "unwind", list, variable: this.name("a variable"), at };
  }

  protected projection(withWhere: boolean): Projection {
    const at = this.token.start;
    const distinct = this.acceptWords("DISTINCT");
    if (!distinct && !this.isSymbol("(", 1)) this.acceptWords("ALL");
    const star = this.acceptSymbol("*");
    const items: ProjectionItem[] = [];
    if (!star || this.acceptSymbol(",")) {
      do items.push(this.projectionItem());
      while (this.acceptSymbol(","));
    }
    return { distinct, star, items, ...this.ordering(withWhere), at };
  }

  protected ordering(withWhere: boolean): Pick<Projection, "orderBy" | "skip" | "limit" | "where"> {
    const orderBy: SortItem[] = [];
    if (this.acceptWords("ORDER")) {
      this.expectWord("BY");
      do orderBy.push(this.sortItem());
      while (this.acceptSymbol(","));
    }
    const skip =
      this.acceptWords("SKIP") || this.acceptWords("OFFSET") ? this.expression() : undefined;
    const limit = this.acceptWords("LIMIT") ? this.expression() : undefined;
    const where = withWhere && this.acceptWords("WHERE") ? this.expression() : undefined;
    return { orderBy, skip, limit, where };
  }

  private projectionItem(): ProjectionItem {
    const at = this.token.start;
    const expression = this.expression();
    const text = this.source.slice(at, this.lastEnd);
    const alias = this.acceptWords("AS") ? this.name("a name") : projectedName(expression);
    const own = expression.kind === "variable" ? expression.name : text;
    return { expression, alias, name: alias ?? own, at };
  }

  private sortItem(): SortItem {
    const expression = this.expression();
    const descending = this.acceptWords("DESC") || this.acceptWords("DESCENDING");
    if (!descending) void (this.acceptWords("ASC") || this.acceptWords("ASCENDING"));
    return { expression, descending };
  }

  private merge(at: number): Clause {
    this.next();
    const pattern: PathPattern = this.pathPattern();
    const onCreate: SetItem[][] = [];
    const onMatch: SetItem[][] = [];
    while (this.acceptWords("ON")) {
      const clauses = this.isWord("CREATE") ? onCreate : onMatch;
      if (!this.acceptWords("CREATE") && !this.acceptWords("MATCH")) {
        throw this.unexpected("CREATE or MATCH");
      }
      this.expectWord("SET");
      clauses.push(this.setItems());
    }
    return { kind: "merge", pattern, onCreate, onMatch, at };
  }

  private setItems(): SetItem[] {
    const items = [this.setItem()];
    while (this.acceptSymbol(",")) items.push(this.setItem());
    return items;
  }

  private setItem(): SetItem {
    const at = this.token.start;
    const labelled = this.labelItem();
    if (labelled !== undefined) return labelled;
    if (this.isName() && (this.isSymbol("=", 1) || this.isSymbol("+=", 1))) {
      const variable = this.name("a variable");
      const merge = this.next().text === "+=";
      return { kind: "properties", variable, merge, value: this.expression(), at };
    }
    const target = this.propertyTarget();
    this.expectSymbol("=");
    return { ...target, value: this.expression() };
  }

  private labelItem(): Extract<SetItem, { kind: "labels" }> | undefined {
    const at = this.token.start;
    if (!this.isName() || !(this.isSymbol(":", 1) || this.isWord("IS", 1))) return undefined;
    const variable = this.name("a variable");
    const labels: (string | DynamicLabels)[] = [];
    const add = () => labels.push(this.dynamicLabels() ?? this.name("a label"));
    if (this.acceptWords("IS")) add();
    while (this.acceptSymbol(":") || this.acceptSymbol("&")) add();
    return { kind: "labels", variable, labels, at };
  }

  /** Parses the target of SET or REMOVE: `n.name`, `(CASE … END).name` or `n[key]`. */
  private propertyTarget(): RemoveItem & { kind: "property" | "dynamic-property" } {
    const at = this.token.start;
    const found = this.postfixExpression();
    if (found.kind === "property")
      return { kind: "property", target: found.target, key: found.key, at };
    if (found.kind === "index") {
      return { kind: "dynamic-property", target: found.target, key: found.index, at };
    }
    throw syntaxError("UnexpectedSyntax", "Expected a property such as n.name", at);
  }

  private removeItems(): RemoveItem[] {
    const items: RemoveItem[] = [];
    do items.push(this.labelItem() ?? this.propertyTarget());
    while (this.acceptSymbol(","));
    return items;
  }

  private deleteClause(at: number): Clause {
    const detach = this.acceptWords("DETACH");
    if (!detach) this.acceptWords("NODETACH");
    this.expectWord("DELETE");
    const items: Expression[] = [];
    do items.push(this.expression());
    while (this.acceptSymbol(","));
    return { kind: "delete", detach, items, at };
  }

  private foreach(at: number): Clause {
    this.next();
    this.expectSymbol("(");
    const variable = this.name("a variable");
    this.expectWord("IN");
    const list = this.withPipe(true, () => this.expression());
    this.expectSymbol("|");
    const body: Clause[] = [];
    while (!this.isSymbol(")")) body.push(this.clause());
    if (body.length === 0) throw this.unexpected("an updating clause such as SET or CREATE");
    this.expectSymbol(")");
    return { kind: "foreach", variable, list, body, at };
  }

  private callClause(at: number, optional: boolean): ProcedureClause | SubqueryClause {
    this.next();
    if (this.isSymbol("{") || this.isSymbol("(")) return this.subqueryCall(at, optional);
    const name = this.dottedName("a procedure or {");
    const values = this.isSymbol("(") ? this.callArguments() : undefined;
    const output = this.acceptWords("YIELD") ? this.yieldItems() : undefined;
    const where = output !== undefined && this.acceptWords("WHERE") ? this.expression() : undefined;
    return { kind: "procedure", name, optional, arguments: values, yield: output, where, at };
  }

  private callArguments(): Expression[] {
    this.expectSymbol("(");
    const values: Expression[] = [];
    if (!this.isSymbol(")")) {
      do values.push(this.expression());
      while (this.acceptSymbol(","));
    }
    this.expectSymbol(")");
    return values;
  }

  private yieldItems(): ProcedureClause["yield"] {
    if (this.acceptSymbol("*")) return "*";
    if (this.acceptSymbol("-")) return [];
    const items: { field: string; name: string; at: number }[] = [];
    do {
      const at = this.token.start;
      const field = this.name("a column of the procedure");
      items.push({ field, name: this.acceptWords("AS") ? this.name("a variable") : field, at });
    } while (this.acceptSymbol(","));
    return items;
  }

  private subqueryCall(at: number, optional: boolean): SubqueryClause {
    let imports: SubqueryClause["imports"];
    if (this.acceptSymbol("(")) {
      if (this.acceptSymbol("*")) imports = "*";
      else {
        const names: { name: string; at: number }[] = [];
        while (!this.isSymbol(")")) {
          const { start } = this.token;
          names.push({ name: this.name("a variable"), at: start });
          if (!this.isSymbol(")")) this.expectSymbol(",");
        }
        imports = names;
      }
      this.expectSymbol(")");
    }
    this.expectSymbol("{");
    const query = this.query();
    this.expectSymbol("}");
    const transactions = this.isWord("IN") ? this.inTransactions() : undefined;
    return { kind: "subquery-call", optional, imports, query, transactions, at };
  }

  private inTransactions(): TransactionsOption {
    const at = this.next().start;
    if (!this.isWord("TRANSACTIONS") && !this.isWord("CONCURRENT")) {
      this.expression();
      this.acceptWords("CONCURRENT");
    }
    this.acceptWords("CONCURRENT");
    this.expectWord("TRANSACTIONS");
    let rows: Expression | undefined;
    let onError: TransactionsOption["onError"] = "fail";
    let report: string | undefined;
    for (;;) {
      if (this.acceptWords("OF")) {
        rows = this.expression();
        if (!this.acceptWords("ROWS")) this.expectWord("ROW");
      } else if (this.acceptWords("ON", "ERROR")) {
        onError = this.onError();
      } else if (this.acceptWords("REPORT", "STATUS")) {
        this.expectWord("AS");
        report = this.name("a variable");
      } else {
        return { rows, onError, report, at };
      }
    }
  }

  private onError(): TransactionsOption["onError"] {
    if (this.acceptWords("CONTINUE")) return "continue";
    if (this.acceptWords("BREAK")) return "break";
    this.expectWord("FAIL");
    return "fail";
  }

  private loadCsv(at: number): Clause {
    this.next();
    this.expectWord("CSV");
    const headers = this.acceptWords("WITH", "HEADERS");
    this.expectWord("FROM");
    const from = this.expression();
    this.expectWord("AS");
    const variable = this.name("a variable");
    let separator: string | undefined;
    if (this.acceptWords("FIELDTERMINATOR")) {
      const isOne = this.token.kind === "string" && /^[^"\r\n]$/.test(this.token.text);
      if (!isOne) throw this.unexpected("one character such as ';'");
      separator = this.next().text;
    }
    return { kind: "load-csv", headers, from, variable, separator, at };
  }

  private show(): ShowCommand {
    const { start: at, upper } = this.next();
    const { target, only } =
      upper === "SHOW" ? this.showTarget() : { target: this.terminateTarget(), only: [] };
    const isEnd = this.isQueryEnd() || ["YIELD", "WHERE"].some((word) => this.isWord(word));
    const hasIds = target === "TERMINATIONS" || (target === "TRANSACTIONS" && !isEnd);
    let ids = hasIds ? [this.expression()] : undefined;
    while (ids !== undefined && this.acceptSymbol(",")) ids.push(this.expression());
    if (target === "DATABASES" && !isEnd) ids = [this.databaseName()];
    if (this.acceptWords("YIELD")) return { target, only, ids, yield: this.projection(true), at };
    return {
      target,
      only,
      ids,
      where: this.acceptWords("WHERE") ? this.expression() : undefined,
      at,
    };
  }

  private databaseName(): Expression {
    const { kind, start: at } = this.token;
    if (kind === "parameter") return this.expression();
    return { kind: "literal", value: this.name("a database"), at };
  }

  private terminateTarget(): ShowTarget {
    if (this.acceptWords("TRANSACTIONS") || this.acceptWords("TRANSACTION")) return "TERMINATIONS";
    throw this.unexpected("TRANSACTIONS");
  }

  /** Parses `USER[S]` and `[ALL | POPULATED] ROLE[S] [WITH USER[S]]`. */
  private userTarget(): Pick<ShowCommand, "target" | "only"> | undefined {
    const at = this.token.start;
    const isNoun = (noun: string, ahead = 0) =>
      this.isWord(noun, ahead) || this.isWord(`${noun}S`, ahead);
    const isPopulated = this.isWord("POPULATED");
    if ((isPopulated || this.isWord("ALL")) && isNoun("ROLE", 1)) this.next();
    const isUsers = isNoun("USER") && !this.isWord("DEFINED", 1);
    if (!isUsers && !isNoun("ROLE")) return undefined;
    const { upper: noun } = this.next();
    if (isUsers && this.acceptWords("WITH", "AUTH"))
      throw unsupportedAdministration("SHOW USERS WITH AUTH", "users have only passwords", at);
    const withUsers = !isUsers && this.isWord("WITH") && isNoun("USER", 1);
    if (withUsers) this.acceptWords("WITH", this.ahead(1).upper);
    const isEnd = this.isQueryEnd() || this.isWord("YIELD") || this.isWord("WHERE");
    if (!isEnd && /\bPRIVILEGES?\b/i.test(this.source))
      throw refusePrivileges(`SHOW ${noun} PRIVILEGES`, at);
    const only = isPopulated ? [{ column: "isPopulated", values: [true] }] : [];
    return { target: isUsers ? "USERS" : withUsers ? "ROLES WITH USERS" : "ROLES", only };
  }

  /** Parses the kind of object that SHOW lists, with its modifiers. */
  private showTarget(): Pick<ShowCommand, "target" | "only"> {
    const at = this.token.start;
    if (this.acceptWords("CURRENT", "USER")) return { target: "CURRENT USER", only: [] };
    if (this.acceptWords("CURRENT", "GRAPH", "TYPE")) throw cypher25("GRAPH TYPE", at);
    const listed = this.userTarget();
    if (listed !== undefined) return listed;
    const modifiers: string[] = [];
    while (this.token.kind === "word" && SHOW_MODIFIERS.has(this.token.upper))
      modifiers.push(this.next().upper);
    const { kind, upper, start } = this.token;
    refuseAdministration(["SHOW", upper, this.ahead(1).upper], start);
    const target = SHOW_TARGETS[kind === "word" ? upper : ""];
    if (target === undefined)
      throw this.unexpected(
        "INDEXES, CONSTRAINTS, FUNCTIONS, PROCEDURES, DATABASES, USERS, ROLES or TRANSACTIONS",
      );
    this.next();
    if ((target === "FUNCTIONS" || target === "PROCEDURES") && this.acceptWords("EXECUTABLE"))
      this.acceptWords("BY", "CURRENT", "USER");
    return { target, only: showFilters(target, modifiers, at) };
  }
}

/**
 * Returns the implicit alias of a map projection, such as `n` for `n {.name}`; undefined for other
 * expressions.
 */
function projectedName(expression: Expression): string | undefined {
  if (expression.kind !== "map-projection") return undefined;
  return expression.target.kind === "variable" ? expression.target.name : undefined;
}
