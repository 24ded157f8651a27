import { unsupported } from "../errors.js";
import type { ReferentialAction } from "../tables/definition.js";
import type { AlterAction, ColumnSpec, ConstraintSpec, DdlCommand, Name } from "./ast.js";
import { DmlParser } from "./dml-parser.js";
import { tokenize } from "./lexer.js";

type CreateTable = Extract<DdlCommand, { readonly kind: "create-table" }>;

/** Extensions that tools install for their UUID functions, which are built in. */
const EXTENSIONS = new Set(["uuid-ossp", "pgcrypto"]);

/** Parses DDL statements. */
export class DdlParser extends DmlParser {
  /** Parses the rest of a statement after CREATE. */
  create(): DdlCommand {
    const { position } = this.token;
    if (this.takeWord("table")) return this.#createTable(position);
    if (this.takeWord("extension")) return this.#createExtension(position);
    if (this.takeWord("schema")) {
      const ifNotExists = this.takeWord("if", "not", "exists");
      return { kind: "create-schema", name: this.name().text, ifNotExists, position };
    }
    const isReplacing = this.takeWord("or", "replace");
    if (this.takeWord("view")) return this.#createView(isReplacing, position);
    const isUnique = this.takeWord("unique");
    if (this.takeWord("index")) return this.#createIndex(isUnique, position);
    throw unsupported(`CREATE ${this.token.text.toUpperCase()}`, position);
  }

  drop(): DdlCommand {
    const { position } = this.token;
    if (this.takeWord("schema")) {
      const ifExists = this.takeWord("if", "exists");
      const names = this.list(() => this.name().text);
      const isCascade = this.takeOneOf("cascade", "restrict") === "cascade";
      return { kind: "drop-schema", names, ifExists, isCascade, position };
    }
    const what = this.takeOneOf("table", "index", "view");
    if (what === undefined) throw unsupported(`DROP ${this.token.text.toUpperCase()}`, position);
    if (this.isWord("concurrently")) this.next();
    const ifExists = this.takeWord("if", "exists");
    const paths = this.list(() => this.path());
    const isCascade = this.takeOneOf("cascade", "restrict") === "cascade";
    return {
      kind: `drop-${what as "table" | "index" | "view"}`,
      paths,
      ifExists,
      isCascade,
      position,
    };
  }

  alter(): DdlCommand {
    const { position } = this.token;
    if (this.takeWord("index")) return this.#renameIndex(position);
    if (!this.takeWord("table"))
      throw unsupported(`ALTER ${this.token.text.toUpperCase()}`, position);
    const ifExists = this.takeWord("if", "exists");
    this.takeWord("only");
    const path = this.path();
    const steps = this.list(() => this.#alterStep());
    return { kind: "alter-table", path, ifExists, steps, position };
  }

  #renameIndex(position: number): DdlCommand {
    const ifExists = this.takeWord("if", "exists");
    const path = this.path();
    if (!this.takeWord("rename", "to"))
      throw unsupported(`ALTER INDEX … ${this.token.text.toUpperCase()}`, this.token.position);
    return { kind: "rename-index", path, ifExists, name: this.name().text, position };
  }

  #alterStep(): AlterAction {
    const { position } = this.token;
    if (this.takeWord("add")) return { ...this.#add(), position };
    if (this.takeWord("drop", "constraint")) {
      const ifExists = this.takeWord("if", "exists");
      const name = this.name().text;
      this.takeOneOf("cascade", "restrict");
      return { kind: "drop-constraint", name, ifExists, position };
    }
    if (this.takeWord("drop")) {
      this.takeWord("column");
      const ifExists = this.takeWord("if", "exists");
      const column = this.name().text;
      this.takeOneOf("cascade", "restrict");
      return { kind: "drop-column", column, ifExists, position };
    }
    if (this.takeWord("rename")) {
      if (this.takeWord("to")) return { kind: "rename", name: this.name().text, position };
      if (this.takeWord("constraint")) {
        const constraint = this.name().text;
        this.expectWord("to");
        return { kind: "rename-constraint", constraint, name: this.name().text, position };
      }
      this.takeWord("column");
      const column = this.name().text;
      this.expectWord("to");
      return { kind: "rename-column", column, name: this.name().text, position };
    }
    if (!this.takeWord("alter"))
      throw unsupported(`ALTER TABLE … ${this.token.text.toUpperCase()}`, position);
    this.takeWord("column");
    return { ...this.#alterColumn(this.name().text), position };
  }

  #add() {
    const constraint = this.#tableConstraint();
    if (constraint !== undefined) return { kind: "add-constraint", constraint } as const;
    this.takeWord("column");
    const ifNotExists = this.takeWord("if", "not", "exists");
    const constraints: ConstraintSpec[] = [];
    const column = this.column(constraints);
    return { kind: "add-column", column, ifNotExists, constraints } as const;
  }

  #alterColumn(column: string) {
    const { position } = this.token;
    if (this.takeWord("set", "not", "null"))
      return { kind: "set-not-null", column, isNotNull: true } as const;
    if (this.takeWord("drop", "not", "null"))
      return { kind: "set-not-null", column, isNotNull: false } as const;
    if (this.takeWord("drop", "default"))
      return { kind: "set-default", column, expression: null } as const;
    if (this.takeWord("drop", "identity"))
      return { kind: "drop-identity", column, ifExists: this.takeWord("if", "exists") } as const;
    if (this.takeWord("add", "generated"))
      return { ...this.#identity(), kind: "add-identity", column } as const;
    if (this.takeWord("set", "data", "type") || this.takeWord("type")) {
      const type = this.typeRef();
      const using = this.takeWord("using") ? this.expression() : null;
      return { kind: "set-type", column, type, using } as const;
    }
    if (!this.takeWord("set", "default"))
      throw unsupported(`ALTER COLUMN … ${this.token.text.toUpperCase()}`, position);
    return { kind: "set-default", column, expression: this.#default() } as const;
  }

  truncate(): DdlCommand {
    const { position } = this.token;
    this.takeWord("table");
    this.takeWord("only");
    const paths = this.list(() => this.path());
    const isRestarted = this.takeWord("restart", "identity");
    this.takeWord("continue", "identity");
    const isCascade = this.takeOneOf("cascade", "restrict") === "cascade";
    return { kind: "truncate", paths, isRestarted, isCascade, position };
  }

  /** Parses the rest of ANALYZE or VACUUM. Options are accepted and ignored. */
  maintain(tag: "ANALYZE" | "VACUUM"): DdlCommand {
    const { position } = this.token;
    if (this.isSymbol("("))
      this.inParentheses(() => {
        while (!this.isSymbol(")") && !this.isEnd()) this.next();
      });
    while (this.takeOneOf("full", "freeze", "verbose", "analyze") !== undefined);
    const table = () => {
      const path = this.path();
      if (this.isSymbol("(")) this.inParentheses(() => this.list(() => this.name()));
      return path;
    };
    const paths = this.isEnd() || this.isSymbol(";") ? [] : this.list(table);
    return { kind: "maintain", tag, paths, position };
  }

  comment(): DdlCommand {
    this.expectWord("on");
    const { position } = this.token;
    const what = this.takeOneOf("table", "column", "view");
    if (what === undefined)
      throw unsupported(`COMMENT ON ${this.token.text.toUpperCase()}`, position);
    const full = this.path();
    if (what === "column" && full.length === 1) throw this.unexpected();
    const column = what === "column" ? (full.at(-1)?.text as string) : null;
    const path = column === null ? full : full.slice(0, -1);
    this.expectWord("is");
    const isNone = this.takeWord("null");
    if (!isNone && this.token.kind !== "text") throw this.unexpected();
    const text = isNone ? null : this.next().text;
    return { kind: "comment", path, isView: what === "view", column, text, position };
  }

  /** Accepted as a no-op, because migration tools run it before they call UUID functions. */
  #createExtension(position: number): DdlCommand {
    this.takeWord("if", "not", "exists");
    const { text } = this.name();
    if (!EXTENSIONS.has(text)) throw unsupported(`The extension ${text}`, position);
    this.takeWord("with");
    if (this.takeWord("schema")) this.name();
    this.takeWord("cascade");
    return { kind: "create-extension", position };
  }

  #createView(isReplacing: boolean, position: number): DdlCommand {
    const path = this.path();
    const columns = this.isSymbol("(")
      ? this.inParentheses(() => this.list(() => this.name().text))
      : [];
    this.expectWord("as");
    const start = this.token.position;
    const select = this.select();
    const text = this.textFrom(start);
    if (this.isWord("with")) throw unsupported("WITH CHECK OPTION", this.token.position);
    return { kind: "create-view", path, columns, isReplacing, select, text, position };
  }

  #createTable(position: number): CreateTable {
    const ifNotExists = this.takeWord("if", "not", "exists");
    const path = this.path();
    if (this.isWord("as") || this.isWord("of") || this.isWord("partition"))
      throw unsupported(`CREATE TABLE … ${this.token.text.toUpperCase()}`, this.token.position);
    const columns: ColumnSpec[] = [];
    const constraints: ConstraintSpec[] = [];
    this.inParentheses(() => {
      if (this.isSymbol(")")) return;
      this.list(() => {
        if (this.isWord("like")) throw unsupported("LIKE in CREATE TABLE", this.token.position);
        const constraint = this.#tableConstraint();
        if (constraint !== undefined) constraints.push(constraint);
        else columns.push(this.column(constraints));
      });
    });
    // The `fillfactor` storage parameter is accepted and ignored.
    if (this.isWord("with") && this.isSymbol("(", 1) && this.peek(2).text === "fillfactor") {
      this.next();
      this.inParentheses(() => {
        this.next();
        this.expectSymbol("=");
        this.next();
      });
    }
    const { kind, text } = this.token;
    if (kind === "word")
      throw unsupported(`CREATE TABLE … ${text.toUpperCase()}`, this.token.position);
    return { kind: "create-table", path, ifNotExists, columns, constraints, position };
  }

  /**
   * Parses a column definition.
   * @param constraints - receives the column's inline constraints
   */
  column(constraints: ConstraintSpec[]): ColumnSpec {
    const { position } = this.token;
    const { text: name } = this.name();
    const type = this.typeRef();
    for (;;) {
      const constraint = this.#columnConstraint(name);
      if (constraint === undefined) return { name, type, position };
      if (constraint !== null) constraints.push(constraint);
    }
  }

  #constraintName(): string | null {
    return this.takeWord("constraint") ? this.name().text : null;
  }

  #tableConstraint(): ConstraintSpec | undefined {
    const { position } = this.token;
    const name = this.#constraintName();
    const at = { name, position };
    const columns = () => this.inParentheses(() => this.list(() => this.name().text));
    if (this.takeWord("primary", "key")) return { kind: "primary", columns: columns(), ...at };
    if (this.isWord("unique")) {
      this.next();
      return { kind: "unique", columns: columns(), ...at };
    }
    if (this.takeWord("check")) return { ...this.#check(null), ...at };
    if (this.takeWord("foreign", "key")) return { ...this.#references(columns()), ...at };
    if (this.isWord("exclude")) throw unsupported("EXCLUDE", position);
    if (name !== null) throw this.unexpected();
    return undefined;
  }

  /**
   * Parses one inline column constraint.
   * @returns null for a redundant `NULL`, and undefined if no constraint follows
   */
  #columnConstraint(column: string): ConstraintSpec | null | undefined {
    const { position } = this.token;
    const at = { name: this.#constraintName(), position };
    if (this.takeWord("not", "null")) return { kind: "not-null", column, ...at };
    if (this.takeWord("null")) return null;
    if (this.takeWord("default")) {
      return { kind: "default", column, expression: this.#default(), ...at };
    }
    if (this.takeWord("primary", "key")) return { kind: "primary", columns: [column], ...at };
    if (this.takeWord("unique")) return { kind: "unique", columns: [column], ...at };
    if (this.takeWord("check")) return { ...this.#check(column), ...at };
    if (this.takeWord("generated")) return { ...this.#identity(), column, ...at };
    if (this.isWord("references")) return { ...this.#references([column]), ...at };
    for (const word of ["collate", "deferrable"])
      if (this.isWord(word)) throw unsupported(word.toUpperCase(), position);
    if (at.name !== null) throw this.unexpected();
    return undefined;
  }

  /**
   * Parses a column's DEFAULT expression and returns its source text, as the system catalogs show
   * it. Outer parentheses, which some tools add, are removed.
   */
  #default(): string {
    const start = this.token.position;
    this.expression();
    const text = this.textFrom(start);
    const tokens = tokenize(text);
    let depth = 0;
    const end = tokens.findIndex(({ kind, text: sign }) => {
      if (kind === "symbol") depth += sign === "(" ? 1 : sign === ")" ? -1 : 0;
      return depth === 0;
    });
    const isParenthesized = end > 1 && end === tokens.length - 2;
    return isParenthesized ? text.slice(1, -1).trim() : text;
  }

  #references(columns: readonly string[]) {
    this.expectWord("references");
    const parent = this.path();
    const parentColumns = this.isSymbol("(")
      ? this.inParentheses(() => this.list(() => this.name().text))
      : null;
    const actions: { onDelete: ReferentialAction; onUpdate: ReferentialAction } = {
      onDelete: "none",
      onUpdate: "none",
    };
    for (;;) {
      const { position } = this.token;
      if (this.takeWord("match")) {
        if (!this.takeWord("simple")) throw unsupported("MATCH FULL", position);
      } else if (this.takeWord("on", "delete")) actions.onDelete = this.#action();
      else if (this.takeWord("on", "update")) actions.onUpdate = this.#action();
      else break;
    }
    this.takeWord("not", "deferrable");
    if (this.isWord("deferrable") || this.isWord("initially"))
      throw unsupported("Deferrable constraints", this.token.position);
    return { kind: "foreign", columns, parent, parentColumns, ...actions } as const;
  }

  #action(): ReferentialAction {
    const { position } = this.token;
    if (this.takeWord("cascade")) return "cascade";
    if (this.takeWord("set", "null")) return "null";
    if (this.takeWord("restrict") || this.takeWord("no", "action")) return "none";
    throw unsupported(`ON DELETE or UPDATE ${this.token.text.toUpperCase()}`, position);
  }

  #identity() {
    const { position } = this.token;
    const isAlways = this.takeWord("always");
    if (!isAlways) this.expectWord("by", "default");
    this.expectWord("as");
    if (!this.takeWord("identity")) throw unsupported("Generated columns", position);
    if (this.isSymbol("(")) this.inParentheses(() => this.#sequenceOptions());
    return { kind: "identity", isAlways } as const;
  }

  /**
   * Accepts only options that describe the default sequence (start 1, increment 1, no cycle), which
   * some tools spell out. MAXVALUE and CACHE are ignored.
   */
  #sequenceOptions(): void {
    while (!this.isSymbol(")")) {
      const { position } = this.token;
      if (this.takeWord("sequence", "name")) this.path();
      else if (this.takeWord("maxvalue") || this.takeWord("cache")) this.expression();
      else if (!this.takeWord("no", "cycle") && !this.takeWord("no", "maxvalue")) {
        const option = this.takeOneOf("increment", "minvalue", "start");
        if (option === undefined) throw unsupported(this.token.text.toUpperCase(), position);
        this.takeOneOf("by", "with");
        const { kind, text } = this.next();
        if (kind !== "number" || text !== "1")
          throw unsupported(
            `${option.toUpperCase()} ${text}`,
            position,
            "sequences start at 1 and increment by 1",
          );
      }
    }
  }

  #check(column: string | null) {
    return this.inParentheses(() => {
      const start = this.token.position;
      this.expression();
      return { kind: "check", column, expression: this.textFrom(start) } as const;
    });
  }

  #createIndex(isUnique: boolean, position: number): DdlCommand {
    this.takeWord("concurrently");
    const ifNotExists = this.takeWord("if", "not", "exists");
    const name = this.isWord("on") ? null : this.name().text;
    this.expectWord("on");
    this.takeWord("only");
    const path = this.path();
    if (this.takeWord("using") && !this.takeWord("btree"))
      throw unsupported(`The index method ${this.token.text}`, this.token.position, "btree");
    const columns = this.inParentheses(() => this.list(() => this.#indexed()));
    const where = isUnique ? null : this.#indexWhere();
    if (this.token.kind === "word") {
      const what = isUnique ? "UNIQUE INDEX" : "INDEX";
      throw unsupported(`CREATE ${what} … ${this.token.text.toUpperCase()}`, this.token.position);
    }
    return { kind: "create-index", name, path, ifNotExists, isUnique, columns, where, position };
  }

  #indexWhere(): string | null {
    if (!this.takeWord("where")) return null;
    const start = this.token.position;
    this.expression();
    return this.textFrom(start);
  }

  #indexed(): Name {
    const { position } = this.token;
    if (this.isSymbol("(") || this.isSymbol("(", 1))
      throw unsupported("Indexes on expressions", position, "name columns");
    const name = this.name();
    this.takeOneOf("asc", "desc");
    if (this.takeWord("nulls") && this.takeOneOf("first", "last") === undefined)
      throw this.unexpected();
    return name;
  }
}
