import { passwordOffset } from "../../../base/redact-passwords.ts";
import { quoteName } from "../catalog/search-path.ts";
import { QuotingError, unsupported } from "../errors.ts";
import { ISOLATION_LEVELS } from "../settings/parameters.ts";
import {
  type Command,
  type Expression,
  type Name,
  type Select,
  TABLE_LOCK_MODES,
  type TransactionModes,
} from "./ast.ts";
import { parseCopyOptions } from "./copy-options.ts";
import { withCypherHint } from "./cypher-hint.ts";
import { DdlParser } from "./ddl-parser.ts";

export interface Statement {
  readonly command: Command;
  /** Zero-based offsets of the statement in the query string. */
  readonly start: number;
  readonly end: number;
}

/** PostgreSQL statements that are recognized but not supported. */
const UNSUPPORTED_STATEMENTS = new Set(
  `merge grant revoke reindex cluster refresh import security reassign
   call do explain prepare execute load checkpoint`.split(/\s+/),
);

/**
 * Parses a query string of statements separated by semicolons.
 * @throws SqlError `42601` for a syntax error, `0A000` for an unsupported feature
 */
export function parseStatements(
  text: string,
  { isStored = false, tokensMax = Infinity } = {},
): readonly Statement[] {
  try {
    return new CommandParser(text, { isStored, tokensMax }).statements();
  } catch (error) {
    const redacted = error instanceof QuotingError ? withoutPassword(error, text) : error;
    throw withCypherHint(redacted, text);
  }
}

/** Removes the quoted input from a syntax error that may lie in a password. */
function withoutPassword(error: QuotingError, text: string): QuotingError {
  const { position = 0 } = error.details;
  if (position <= (passwordOffset(text) ?? Infinity)) return error;
  return new QuotingError(error.problem, "******", position);
}

class CommandParser extends DdlParser {
  statements(): readonly Statement[] {
    const statements: Statement[] = [];
    for (;;) {
      while (this.takeSymbol(";"));
      if (this.isEnd()) return statements;
      const start = this.token.position - 1;
      const command = this.#command();
      const end = this.token.position - 1;
      if (!this.isEnd() && !this.isSymbol(";")) throw this.unexpected();
      statements.push({ command, start, end });
    }
  }

  #command(): Command {
    this.hasEffects = false;
    this.needsWriteAccess = false;
    const { kind, text, position } = this.token;
    if (this.isWord("with")) {
      const named = this.withClause();
      return this.isWrite() ? this.write(named) : this.#queryCommand(this.select(named));
    }
    if (this.isSelect()) return this.#queryCommand(this.select());
    if (this.isWrite()) return this.write({ with: [], isRecursive: false });
    if (kind !== "word") throw this.unexpected();
    const read = this.#parsers[text];
    if (read === undefined) {
      if (UNSUPPORTED_STATEMENTS.has(text)) throw unsupported(text.toUpperCase(), position);
      throw this.unexpected();
    }
    this.next();
    return read();
  }

  #queryCommand(select: Select): Command {
    if (!this.hasEffects) return { kind: "select", select };
    return { kind: "call", select, needsWriteAccess: this.needsWriteAccess };
  }

  readonly #parsers: Readonly<Record<string, () => Command>> = {
    create: () => this.create(),
    drop: () => this.drop(),
    alter: () => this.alter(),
    truncate: () => this.truncate(),
    lock: () => this.#lockTable(),
    comment: () => this.comment(),
    analyze: () => this.maintain("ANALYZE"),
    vacuum: () => this.maintain("VACUUM"),
    begin: () => this.#begin(),
    start: () => {
      this.expectWord("transaction");
      return this.#begin();
    },
    commit: () => this.#end("commit"),
    end: () => this.#end("commit"),
    rollback: () => this.#end("rollback"),
    abort: () => this.#end("rollback"),
    savepoint: () => ({ kind: "savepoint", name: this.name().text }),
    release: () => {
      this.takeWord("savepoint");
      return { kind: "release", name: this.name().text };
    },
    set: () => this.#set(),
    reset: () => {
      if (this.takeWord("all")) return { kind: "reset-all" };
      return { kind: "set", setting: this.#setting(), value: null, isLocal: false, isReset: true };
    },
    show: () => ({ kind: "show", setting: this.#setting() }),
    copy: () => this.#copy(),
    declare: () => this.#declare(),
    fetch: () => this.#fetch("fetch"),
    move: () => this.#fetch("move"),
    close: () => ({ kind: "close", name: this.#nameOrAll() }),
    deallocate: () => {
      this.takeWord("prepare");
      return { kind: "deallocate", name: this.#nameOrAll() };
    },
    discard: () => {
      const what = this.takeOneOf("all", "plans", "temp", "temporary", "sequences");
      if (what === undefined) throw this.unexpected();
      return { kind: "discard", what: what === "temporary" ? "TEMP" : what.toUpperCase() };
    },
    listen: () => ({ kind: "listen", channel: this.#channel() }),
    unlisten: () => ({
      kind: "unlisten",
      channel: this.takeSymbol("*") ? null : this.#channel(),
    }),
    notify: () => {
      const channel = this.#channel();
      if (!this.takeSymbol(",")) return { kind: "notify", channel, payload: "" };
      if (this.token.kind !== "text") throw this.unexpected();
      return { kind: "notify", channel, payload: this.next().text };
    },
  };

  #lockTable(): Command {
    const { position } = this.token;
    this.takeWord("table");
    // Tables have no descendants, so ONLY and `*` select the same table.
    const tables = this.list(() => {
      const isOnly = this.takeWord("only");
      if (isOnly && this.isSymbol("(")) return this.inParentheses(() => this.path());
      const path = this.path();
      if (!isOnly) this.takeSymbol("*");
      return path;
    });
    const mode = this.takeWord("in")
      ? TABLE_LOCK_MODES.find((one) => this.takeWord(...one.split(" "), "mode"))
      : "access exclusive";
    if (mode === undefined) throw this.unexpected();
    return { kind: "lock-table", tables, mode, noWait: this.takeWord("nowait"), position };
  }

  /** Truncates the channel name to 63 bytes at a character boundary, as PostgreSQL does. */
  #channel(): string {
    const bytes = Buffer.from(this.name().text);
    let end = Math.min(bytes.length, NAME_BYTES_MAX);
    while (((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
    return bytes.toString("utf8", 0, end);
  }

  #nameOrAll(): string | null {
    return this.takeWord("all") ? null : this.name().text;
  }

  #begin(): Command {
    this.takeOneOf("work", "transaction");
    return { kind: "begin", modes: this.#transactionModes() };
  }

  #transactionModes(): TransactionModes {
    const modes: TransactionModes[number][] = [];
    for (;;) {
      this.takeSymbol(",");
      if (this.takeWord("read")) {
        const isReadOnly = !this.takeWord("write");
        if (isReadOnly) this.expectWord("only");
        modes.push(["transaction_read_only", isReadOnly ? "on" : "off"]);
      } else if (this.takeWord("isolation", "level")) {
        const level = ISOLATION_LEVELS.find((one) => this.takeWord(...one.split(" ")));
        if (level === undefined) throw this.unexpected();
        modes.push(["transaction_isolation", level]);
      } else if (this.takeWord("not", "deferrable")) modes.push(["transaction_deferrable", "off"]);
      else if (this.takeWord("deferrable")) modes.push(["transaction_deferrable", "on"]);
      else return modes;
    }
  }

  #end(kind: "commit" | "rollback"): Command {
    if (this.isWord("prepared")) throw unsupported("Two-phase commit", this.token.position);
    this.takeOneOf("work", "transaction");
    if (kind === "rollback" && this.takeWord("to")) {
      this.takeWord("savepoint");
      return { kind: "rollback-to", name: this.name().text };
    }
    const isNot = this.takeWord("and", "no", "chain");
    return { kind, chain: !isNot && this.takeWord("and", "chain") };
  }

  #setting(): string {
    if (this.takeWord("time", "zone")) return "timezone";
    if (this.takeWord("transaction", "isolation", "level")) return "transaction_isolation";
    if (this.takeWord("session", "authorization")) return "session_authorization";
    return this.list(() => this.label().text).join(".") + this.#rest();
  }

  /** The remaining `.part` segments of a custom setting's name, such as `app.user_id`. */
  #rest(): string {
    return this.takeSymbol(".") ? `.${this.label().text}${this.#rest()}` : "";
  }

  #set(): Command {
    const { position } = this.token;
    const isAuthorization = this.isWord("session", "authorization");
    const isLocal = !isAuthorization && this.takeOneOf("session", "local") === "local";
    if (this.isWord("transaction", "snapshot"))
      throw unsupported("SET TRANSACTION SNAPSHOT", position);
    if (this.isWord("constraints")) throw unsupported("SET CONSTRAINTS", position);
    const isDefault =
      this.takeWord("characteristics", "as", "transaction") ||
      this.takeWord("session", "characteristics", "as", "transaction");
    if (isDefault || this.takeWord("transaction"))
      return { kind: "set-transaction", modes: this.#transactionModes(), isDefault, isLocal };
    if (this.takeWord("schema"))
      return { kind: "set", setting: "search_path", value: quoteName(this.#value()), isLocal };
    if (this.takeWord("time", "zone")) {
      const isDefault = this.takeOneOf("default", "local") !== undefined;
      const isInterval = this.takeWord("interval");
      const given = isDefault ? null : this.#value();
      const unit = this.takeWord("hour", "to", "minute") || !this.takeWord("hour") ? "" : " hour";
      const value = isInterval ? `INTERVAL '${given}${given?.includes(":") ? "" : unit}'` : given;
      return { kind: "set", setting: "timezone", value, isLocal };
    }
    if (this.takeWord("names")) {
      const value = this.takeWord("default") ? null : this.#value();
      return { kind: "set", setting: "client_encoding", value, isLocal };
    }
    const isXmlOption = this.takeWord("xml", "option");
    const setting = isXmlOption ? "xmloption" : this.#setting();
    if (this.isWord("from", "current")) throw unsupported("SET … FROM CURRENT", position);
    const hasOwnSyntax = isXmlOption || setting === "role" || setting === "session_authorization";
    if (!this.takeSymbol("=") && !this.takeWord("to") && !hasOwnSyntax) throw this.unexpected();
    if (this.takeWord("default")) return { kind: "set", setting, value: null, isLocal };
    const values = this.list(() => this.#value());
    // Quote each `search_path` value, so that a string with commas remains one schema name.
    const items = setting.toLowerCase() === "search_path" ? values.map(quoteName) : values;
    return { kind: "set", setting, value: items.join(", "), isLocal };
  }

  #value(): string {
    const sign = this.takeSymbol("-") ? "-" : "";
    if (sign === "") this.takeSymbol("+");
    const { kind, raw, text } = this.token;
    if (kind === "symbol" || kind === "end" || kind === "parameter") throw this.unexpected();
    this.next();
    return sign + (kind === "word" ? raw.toLowerCase() : text);
  }

  #copy(): Command {
    const { position } = this.token;
    if (this.isWord("binary")) throw unsupported("COPY in the format binary", position);
    if (this.isSymbol("("))
      return this.#copyOut(
        this.inParentheses(() => {
          if (this.isWrite()) throw unsupported("COPY of INSERT, UPDATE or DELETE", position);
          return this.select();
        }),
      );
    const path = this.path();
    const columns = this.isSymbol("(")
      ? this.inParentheses(() => this.list(() => this.name()))
      : null;
    if (!this.takeWord("from")) return this.#copyOut(relation(path, columns, position));
    if (!this.takeWord("stdin"))
      throw unsupported("COPY from a server-side file", this.token.position, "\\copy in psql");
    const options = parseCopyOptions(this, "from");
    const where = this.takeWord("where") ? this.expression() : null;
    return { kind: "copy-in", path, columns, options, where, position };
  }

  #copyOut(select: Select): Command {
    this.expectWord("to");
    if (!this.takeWord("stdout")) {
      const hint = "COPY … TO STDOUT, or \\copy in psql";
      throw unsupported("COPY to a server-side file", this.token.position, hint);
    }
    return { kind: "copy", select, options: parseCopyOptions(this, "to") };
  }

  #declare(): Command {
    const name = this.name().text;
    let isHeld = false;
    for (;;) {
      const { position } = this.token;
      if (this.takeWord("binary")) throw unsupported("DECLARE … BINARY", position);
      if (this.takeWord("no", "scroll") || this.takeOneOf("insensitive", "asensitive")) continue;
      // SCROLL is accepted here; only a backward FETCH is rejected.
      if (this.takeWord("scroll")) continue;
      if (this.takeWord("cursor")) break;
      throw this.unexpected();
    }
    if (this.takeWord("with", "hold")) isHeld = true;
    else this.takeWord("without", "hold");
    this.expectWord("for");
    return { kind: "declare", name, select: this.select(), isHeld };
  }

  #fetch(kind: "fetch" | "move"): Command {
    const { position } = this.token;
    let rows: number | null = 1;
    const isForward = this.takeWord("forward");
    if (this.takeWord("all")) rows = null;
    else if (this.token.kind === "number") rows = Number(this.next().text);
    else if (
      this.isSymbol("-") ||
      (!isForward && !this.takeWord("next") && this.takeOneOf(...BACKWARD) !== undefined)
    )
      throw unsupported("FETCH in a direction other than forward", position);
    if (!this.takeWord("from")) this.takeWord("in");
    return { kind, name: this.name().text, rows };
  }
}

/** Expands `COPY people (name) TO` to `SELECT name FROM people`. */
function relation(
  path: readonly Name[],
  columns: readonly Name[] | null,
  position: number,
): Select {
  const value = (name: Name) => ({ kind: "column", path: [name], position }) as const;
  const targets = columns?.map((name) => ({ value: value(name), alias: null })) ?? [
    { value: { kind: "all", of: [], position } as const, alias: null },
  ];
  const from = [{ kind: "relation", path, alias: null, position } as const];
  const rest = { where: null, group: [], having: null, windows: [], position };
  const body = { kind: "core", distinct: "all", targets, from, ...rest } as const;
  return { body, with: [], isRecursive: false, order: [], limit: null, offset: null };
}

const NAME_BYTES_MAX = 63;
const BACKWARD = ["prior", "first", "last", "absolute", "relative", "backward"];

/** Parses a stored expression, such as a column default. */
export function parseExpression(text: string): Expression {
  const parser = new CommandParser(text, { isStored: true });
  const expression = parser.expression();
  if (!parser.isEnd()) throw parser.unexpected();
  return expression;
}
