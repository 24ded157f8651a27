import { unsupported } from "../errors.ts";
import { AlterParser } from "./alter-parser.ts";
import type { ColumnSpec, CommentCommand, ConstraintSpec, DdlCommand, DropCommand } from "./ast.ts";

/** Extensions that tools install for their UUID functions, which are built in. */
const EXTENSIONS = new Set(["uuid-ossp", "pgcrypto", "plpgsql"]);

/** Index methods whose lookups a B-tree serves. */
const INDEX_METHODS = new Set(["btree", "hash", "brin"]);

/** The features behind the first keyword of CREATE, where the keyword does not name them. */
const FEATURES: Readonly<Record<string, string>> = {
  type: "CREATE TYPE (enums, composite types and ranges)",
  temp: "Temporary relations",
  temporary: "Temporary relations",
  local: "Temporary relations",
  global: "Temporary relations",
  unlogged: "Unlogged relations",
  materialized: "Materialized views",
};

export class DdlParser extends AlterParser {
  /** Parses the rest of a statement after CREATE. */
  create(): DdlCommand {
    const { position } = this.token;
    if (this.takeWord("table")) return this.#createTable(position);
    if (this.takeWord("extension")) return this.#createExtension(position);
    if (this.takeWord("schema")) return this.#createSchema(position);
    if (this.takeWord("sequence")) {
      const ifNotExists = this.takeWord("if", "not", "exists");
      const path = this.path();
      return {
        kind: "create-sequence",
        path,
        ifNotExists,
        options: this.sequenceOptions(),
        position,
      };
    }
    const isReplacing = this.takeWord("or", "replace");
    if (this.takeWord("view")) return this.#createView(isReplacing, position);
    const isUnique = this.takeWord("unique");
    if (this.takeWord("index")) return this.#createIndex(isUnique, position);
    const { text } = this.token;
    if (Object.hasOwn(FEATURES, text)) throw unsupported(FEATURES[text] as string, position);
    throw this.unsupportedClause("CREATE");
  }

  drop(): DdlCommand {
    const { position } = this.token;
    const what = this.takeOneOf("table", "index", "view", "sequence", "schema", "extension");
    if (what === undefined) throw this.unsupportedClause("DROP");
    if (what === "index") this.takeWord("concurrently");
    const ifExists = this.takeWord("if", "exists");
    const paths = this.list(() => (what === "extension" ? [this.#extension()] : this.path()));
    const isCascade = this.takeOneOf("cascade", "restrict") === "cascade";
    if (what === "extension") return { kind: "no-op", tag: "DROP EXTENSION", position };
    const rest = { ifExists, isCascade, position };
    if (what !== "schema") return { kind: `drop-${what}` as DropCommand["kind"], paths, ...rest };
    const names = paths.map((path) => path.map(({ text }) => text).join("."));
    return { kind: "drop-schema", names, ...rest };
  }

  truncate(): DdlCommand {
    const { position } = this.token;
    this.takeWord("table");
    const paths = this.list(() => {
      this.takeWord("only");
      const path = this.path();
      this.takeSymbol("*");
      return path;
    });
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
    if (this.takeWord("extension")) {
      this.#extension();
      this.#commentText();
      return { kind: "no-op", tag: "COMMENT", position };
    }
    const targets = ["table", "view", "sequence", "index", "schema", "column", "constraint"];
    const target = this.takeOneOf(...targets) as CommentCommand["target"] | undefined;
    if (target === undefined) throw this.unsupportedClause("COMMENT ON");
    let path = this.path();
    const member = target === "column" || target === "constraint" ? path.at(-1)?.text : undefined;
    if (target === "column") path = path.slice(0, -1);
    if (path.length === 0) throw this.unexpected();
    if (target === "constraint") {
      this.expectWord("on");
      if (this.isWord("domain") && this.peek().text !== "is")
        throw unsupported("Domains", position);
      path = this.path();
    }
    const text = this.#commentText();
    return { kind: "comment", target, path, member: member ?? null, text, position };
  }

  /** As in PostgreSQL, an empty string removes the comment too. */
  #commentText(): string | null {
    this.expectWord("is");
    if (this.takeWord("null")) return null;
    if (this.token.kind !== "text") throw this.unexpected();
    return this.next().text || null;
  }

  #extension() {
    const { position } = this.token;
    const name = this.name();
    if (!EXTENSIONS.has(name.text)) throw unsupported(`The extension ${name.text}`, position);
    return name;
  }

  /** Accepted as a no-op, because migration tools run it before they call UUID functions. */
  #createExtension(position: number): DdlCommand {
    this.takeWord("if", "not", "exists");
    this.#extension();
    this.takeWord("with");
    while (this.takeOneOf("schema", "version") !== undefined) this.next();
    this.takeWord("cascade");
    return { kind: "no-op", tag: "CREATE EXTENSION", position };
  }

  #createSchema(position: number): DdlCommand {
    const ifNotExists = this.takeWord("if", "not", "exists");
    const isNamedByOwner = this.takeWord("authorization");
    if (isNamedByOwner && !this.isName()) throw this.unsupportedClause("AUTHORIZATION");
    const name = this.name().text;
    if (!isNamedByOwner && this.takeWord("authorization")) this.label();
    if (this.isWord("create") || this.isWord("grant"))
      throw this.unsupportedClause("CREATE SCHEMA …");
    return { kind: "create-schema", name, ifNotExists, position };
  }

  #createView(isReplacing: boolean, position: number): DdlCommand {
    const path = this.path();
    const columns = this.isSymbol("(") ? this.names() : [];
    if (this.isWord("with")) throw unsupported("View options", this.token.position);
    this.expectWord("as");
    const start = this.token.position;
    const select = this.select();
    const text = this.textFrom(start);
    if (this.isWord("with")) throw unsupported("WITH CHECK OPTION", this.token.position);
    return { kind: "create-view", path, columns, isReplacing, select, text, position };
  }

  #createTable(position: number): DdlCommand {
    const ifNotExists = this.takeWord("if", "not", "exists");
    const path = this.path();
    if (!this.isSymbol("(")) throw this.unsupportedClause("CREATE TABLE …");
    // A list of names without types belongs to CREATE TABLE … AS.
    if (this.isSymbol(",", 2) || (this.isSymbol(")", 2) && this.peek(3).text === "as")) {
      this.names();
      throw this.unsupportedClause("CREATE TABLE …");
    }
    const columns: ColumnSpec[] = [];
    const constraints: ConstraintSpec[] = [];
    this.inParentheses(() => {
      if (this.isSymbol(")")) return;
      this.list(() => {
        if (this.isWord("like")) throw unsupported("LIKE in CREATE TABLE", this.token.position);
        const constraint = this.tableConstraint();
        if (constraint === undefined) columns.push(this.column(constraints));
        else constraints.push(constraint);
        // The table is empty, so its constraints are valid.
        if (constraint !== undefined) this.takeWord("not", "valid");
      });
    });
    this.takeWord("using", "heap");
    if (!this.takeWord("without", "oids") && this.isWord("with") && this.isSymbol("(", 1)) {
      this.next();
      this.storageParameters();
    }
    if (this.takeWord("tablespace")) this.tablespace();
    if (this.token.kind === "word") throw this.unsupportedClause("CREATE TABLE …");
    return { kind: "create-table", path, ifNotExists, columns, constraints, position };
  }

  #createIndex(isUnique: boolean, position: number): DdlCommand {
    this.takeWord("concurrently");
    const ifNotExists = this.takeWord("if", "not", "exists");
    const name = this.isWord("on") ? null : this.name().text;
    this.expectWord("on");
    this.takeWord("only");
    const path = this.path();
    const at = this.peek().position;
    const method = this.takeWord("using") ? this.name().text : "btree";
    if (!INDEX_METHODS.has(method) || (isUnique && method !== "btree"))
      throw unsupported(`The index method ${method}`, at, "btree");
    const keys = this.inParentheses(() => this.list(() => this.indexKey()));
    const options = this.indexOptions();
    const where = this.takeWord("where") ? this.expressionText() : null;
    const index = { name, path, ifNotExists, isUnique, method, keys, where };
    return { kind: "create-index", ...index, ...options, position };
  }
}
