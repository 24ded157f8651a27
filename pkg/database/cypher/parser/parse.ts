import { passwordOffset } from "../../../base/redact-passwords.ts";
import { CypherError, syntaxError, UnexpectedInput } from "../errors.ts";
import { cypher25 } from "../out-of-scope.ts";
import { refuseAdministration, unsupportedAdministration } from "./administration.ts";
import type { CommandArguments, SchemaCommand, Statement } from "./ast.ts";
import { UserParser } from "./user-parser.ts";

/**
 * Parses one statement, with an optional trailing semicolon.
 * @throws CypherError `SyntaxError`, with its position
 */
export function parse(source: string, tokensMax?: number): Statement {
  try {
    return new StatementParser(source, tokensMax).statement();
  } catch (error) {
    if (error instanceof CypherError) throw withoutPassword(error, source).locate(source);
    if (error instanceof RangeError) throw tooDeep();
    throw error;
  }
}

/** Removes the quoted input from a syntax error that may lie in a password. */
function withoutPassword(error: CypherError, source: string): CypherError {
  const { at, detail } = error;
  if (at === undefined || at < (passwordOffset(source) ?? Infinity)) return error;
  if (detail === "UnsupportedAdministrationCommand") return error;
  const advice =
    error instanceof UnexpectedInput
      ? `: expected ${error.expected}`
      : ": write a password in quotes, with a backslash before each quote or backslash in it";
  return syntaxError(detail, `Invalid input${advice}`, at);
}

/** The error for a stack overflow, caused for example by 10,000 terms joined by `+`. */
export function tooDeep(): CypherError {
  const message = "The query has too many operators in one expression: use a list or parameters";
  return syntaxError("UnexpectedSyntax", message);
}

type IndexType = Extract<SchemaCommand, { kind: "create-index" }>["type"];
type CreateConstraint = Extract<SchemaCommand, { kind: "create-constraint" }>;
type CreateCommand = CreateConstraint | Extract<SchemaCommand, { kind: "create-index" }>;
type Requirement = Pick<CreateConstraint, "type" | "propertyType">;
type Entity = "node" | "relationship";

const INDEX_TYPES: Readonly<Record<string, IndexType>> = {
  RANGE: "RANGE",
  BTREE: "RANGE",
  TEXT: "TEXT",
  POINT: "POINT",
  LOOKUP: "LOOKUP",
  FULLTEXT: "FULLTEXT",
  VECTOR: "VECTOR",
};

type CommandHead = Pick<CreateCommand, "name" | "ifNotExists">;

const UNNAMED: CommandHead = { name: undefined, ifNotExists: false };

class StatementParser extends UserParser {
  readonly #commandArguments: CommandArguments = {};

  statement(): Statement {
    this.options();
    const mode = this.acceptWords("EXPLAIN")
      ? "explain"
      : this.acceptWords("PROFILE")
        ? "profile"
        : "run";
    this.options();
    this.use();
    const statement = this.body(mode);
    while (this.acceptSymbol(";"));
    if (this.token.kind !== "end") {
      throw this.unexpected(statement.query ? "a clause or the end" : "the end of the query");
    }
    return { ...statement, database: this.usedDatabase };
  }

  private body(mode: Statement["mode"]): Statement {
    const at = this.token.start;
    // In `CREATE user = (…)`, the second word is a variable.
    const userCommand = this.isSymbol("=", 2) ? undefined : this.userCommand();
    if (userCommand !== undefined) {
      if (mode === "run") return { mode, userCommand };
      throw unsupportedAdministration(
        `${mode.toUpperCase()} of a user command`,
        "it has no plan",
        at,
      );
    }
    const command = this.command();
    if (command === undefined) return { mode, query: this.query() };
    return { mode, command, commandArguments: this.#commandArguments };
  }

  /** Skips Neo4j's query options, such as `CYPHER 5 runtime=slotted`, which have no effect here. */
  private options(): void {
    if (!this.isWord("CYPHER")) return;
    this.next();
    if (this.token.kind === "integer" || this.token.kind === "float") this.next();
    while (this.isName() && this.isSymbol("=", 1)) {
      this.next();
      this.next();
      this.next();
    }
  }

  private command(): SchemaCommand | undefined {
    // In `CREATE user = (…)`, the second word is a variable.
    if (!this.isWord("SHOW") && !this.isSymbol("=", 2)) {
      const words = [0, 1, 2, 3, 4].map((count) => this.ahead(count).upper);
      refuseAdministration(words, this.token.start);
    }
    if (this.acceptWords("DROP")) return this.drop();
    if (!this.isWord("CREATE")) return undefined;
    if (this.acceptWords("CREATE", "EDGE", "INDEX", "ON"))
      return this.oldIndex("RANGE", "relationship");
    const type = INDEX_TYPES[this.ahead(1).upper];
    if (this.isWord("INDEX", 1) || (type !== undefined && this.isWord("INDEX", 2))) {
      this.next();
      if (type !== undefined) this.next();
      this.next();
      return this.createIndex(type ?? "RANGE");
    }
    return this.acceptWords("CREATE", "CONSTRAINT") ? this.createConstraint() : undefined;
  }

  private drop(): SchemaCommand {
    const isIndex = this.acceptWords("INDEX");
    if (!isIndex && !this.acceptWords("CONSTRAINT")) throw this.unexpected("INDEX or CONSTRAINT");
    if (this.isWord("ON") && (this.isSymbol(":", 1) || this.isSymbol("(", 1))) {
      const described = isIndex ? this.createIndex("RANGE") : this.createConstraint();
      if (described.type === "LOOKUP") throw this.unexpected("the properties in parentheses");
      return { kind: "drop-described", described };
    }
    const name = this.commandName(`the ${isIndex ? "index" : "constraint"}'s name`);
    const ifExists = this.acceptWords("IF", "EXISTS");
    return { kind: isIndex ? "drop-index" : "drop-constraint", name, ifExists };
  }

  /** The name of an index or constraint. That of a parameter is filled in at execution. */
  private commandName(what: string): string {
    if (this.token.kind !== "parameter") return this.name(what);
    this.#commandArguments.name = this.next().text;
    return "";
  }

  private commandHead(): CommandHead {
    const unnamed = this.isWord("IF") || this.isWord("FOR") || this.isWord("ON");
    const name = unnamed ? undefined : this.commandName("a name, IF NOT EXISTS or FOR");
    return { name, ifNotExists: this.acceptWords("IF", "NOT", "EXISTS") };
  }

  private createIndex(type: IndexType): CreateCommand {
    const head = this.commandHead();
    if (this.acceptWords("ON")) return this.oldIndex(type, "node", head);
    this.expectWord("FOR");
    const at = this.token.start;
    const { entity, labels, variable } = this.subject();
    this.expectWord("ON");
    this.acceptWords("EACH");
    const isLookup = type === "LOOKUP";
    if (isLookup && labels.length > 0) {
      const message = "A LOOKUP index covers all labels or types: remove them from the pattern";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    if (!isLookup && type !== "FULLTEXT" && labels.length !== 1) {
      const message = `A ${type} index takes exactly one label or type: create one index for each`;
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    if (type === "FULLTEXT" && labels.length === 0) {
      const message = "A FULLTEXT index needs at least one label or type, such as (n:Book|Film)";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    const properties = isLookup ? this.lookup(entity, variable) : this.propertyList(variable);
    if (type === "VECTOR" && properties.length > 1) {
      const message = "A VECTOR index takes exactly one property: create one index for each";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    if (this.isWord("WITH")) throw cypher25("An index with filter properties", this.token.start);
    this.commandOptions();
    return { kind: "create-index", ...head, type, entity, labels, properties };
  }

  /** Parses `labels(n)` or `type(r)`. */
  private lookup(entity: Entity, variable: string | undefined): string[] {
    this.expectWord(entity === "node" ? "LABELS" : "TYPE");
    this.expectSymbol("(");
    this.patternVariable(variable, "a variable");
    this.expectSymbol(")");
    return [];
  }

  private patternVariable(variable: string | undefined, what: string): void {
    const at = this.token.start;
    const name = this.name(what);
    if (name === variable) return;
    const message = `Variable \`${name}\` is not defined; the pattern names ${variable ?? "none"}`;
    throw syntaxError("UndefinedVariable", message, at);
  }

  /**
   * Parses `:Label(property)`, as in Neo4j 3 and Memgraph. Memgraph's index of a whole label or type
   * has no property, and is covered by the lookup index.
   */
  private oldIndex(type: IndexType, entity: Entity, head: CommandHead = UNNAMED): CreateCommand {
    this.expectSymbol(":");
    const labels = [this.name("a label")];
    const index = { kind: "create-index", ...head, entity } as const;
    if (type === "RANGE" && head.name === undefined && !this.isSymbol("("))
      return { ...index, type: "LOOKUP", ifNotExists: true, labels: [], properties: [] };
    return { ...index, type, labels, properties: this.nameList() };
  }

  /**
   * Parses the pattern to which an index or constraint applies: `(n:Label)` or `()-[r:TYPE]-()`.
   */
  private subject(): { entity: Entity; labels: string[]; variable: string | undefined } {
    this.expectSymbol("(");
    const isEdge = this.isSymbol(")");
    if (isEdge) {
      this.next();
      this.acceptSymbol("<");
      this.expectSymbol("-");
      this.expectSymbol("[");
    }
    const variable = this.isName() ? this.name("a variable") : undefined;
    const labels: string[] = [];
    if (this.acceptSymbol(":")) {
      do labels.push(this.name("a label or type"));
      while (this.acceptSymbol("|"));
    }
    this.expectSymbol(isEdge ? "]" : ")");
    if (isEdge) {
      this.expectSymbol("-");
      this.acceptSymbol(">");
      this.expectSymbol("(");
      this.expectSymbol(")");
    }
    return { entity: isEdge ? "relationship" : "node", labels, variable };
  }

  /**
   * Parses the properties of an index or constraint (`n.a`, `(n.a, n.b)` or `[n.a, n.b]`) and
   * returns their names.
   * @param allowsBareList - also `n.a, n.b`, which Memgraph writes after ASSERT
   */
  private propertyList(variable: string | undefined, allowsBareList = false): string[] {
    const close = this.acceptSymbol("(") ? ")" : this.acceptSymbol("[") ? "]" : undefined;
    const properties: string[] = [];
    do {
      this.patternVariable(variable, "a property such as n.name");
      this.expectSymbol(".");
      properties.push(this.name("a property name"));
    } while ((close !== undefined || allowsBareList) && this.acceptSymbol(","));
    if (close !== undefined) this.expectSymbol(close);
    return properties;
  }

  private createConstraint(): CreateCommand {
    const head = this.commandHead();
    if (!this.acceptWords("FOR")) this.expectWord("ON");
    const { entity, labels, variable } = this.subject();
    const isAssert = this.acceptWords("ASSERT");
    if (!isAssert && !this.acceptWords("REQUIRE")) throw this.unexpected("REQUIRE");
    const at = this.token.start;
    // Neo4j 4's syntax: ASSERT exists(n.name).
    const isOldExists = this.isSymbol("(", 1) && this.acceptWords("EXISTS");
    const properties = this.propertyList(variable, isAssert);
    const { type, propertyType }: Requirement = isOldExists
      ? { type: "EXISTENCE" }
      : this.requirement(entity);
    if (properties.length > 1 && (type === "EXISTENCE" || type === "PROPERTY_TYPE")) {
      const message = "This constraint applies to one property: create one per property";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    const label = labels[0];
    if (label === undefined || labels.length > 1) throw this.unexpected("one label or type");
    this.commandOptions();
    return {
      kind: "create-constraint",
      ...head,
      type,
      entity,
      label,
      properties,
      propertyType,
    };
  }

  private requirement(entity: Entity): Requirement {
    this.expectWord("IS");
    if (this.acceptWords("NOT", "NULL")) return { type: "EXISTENCE" };
    if (this.acceptSymbol("::") || this.acceptWords("TYPED")) {
      return { type: "PROPERTY_TYPE", propertyType: this.typeName() };
    }
    if (entity === "node") this.acceptWords("NODE");
    else if (!this.acceptWords("RELATIONSHIP")) this.acceptWords("REL");
    if (this.acceptWords("UNIQUE")) return { type: "UNIQUENESS" };
    if (this.acceptWords("KEY")) {
      return { type: entity === "node" ? "NODE_KEY" : "RELATIONSHIP_KEY" };
    }
    throw this.unexpected(`UNIQUE, ${entity.toUpperCase()} KEY, NOT NULL or :: with a type`);
  }

  private commandOptions(): void {
    if (!this.acceptWords("OPTIONS")) return;
    if (this.token.kind !== "parameter" && !this.isSymbol("{"))
      throw this.unexpected("a map or a parameter");
    this.#commandArguments.options = this.expression();
  }
}
