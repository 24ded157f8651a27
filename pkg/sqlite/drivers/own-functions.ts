import { notReplicable } from "../errors.js";
import { type Connection, selectAll, selectColumn } from "../file/connection.js";
import { type Token, tokenize } from "../sql/tokens.js";
import type { Plan } from "./plan.js";
import { isBuiltIn } from "./scratch.js";

/** The keywords that call the function of the same name. */
const OPERATOR = /^(like|glob|regexp|match|current_(time|date|timestamp))$/;
const MISSING =
  /(?:no such (?:function|table|module)|unknown function): (?:main\.)?(.+?)(?:\(\))?$/;
const OBJECTS = "SELECT type, tbl_name AS owner, sql FROM sqlite_schema WHERE sql IS NOT NULL";

/** For each table or view, a redefined function that its use may call. */
type Callers = Map<string, string>;

/**
 * The functions that the application has defined on a handle, and that the leader lacks. The leader
 * fails a statement with a new name. For a built-in name it would call its own function, so such
 * calls are searched for in the statement and the schema.
 */
export class OwnFunctions {
  readonly #names = new Set<string>();
  readonly #redefined = new Set<string>();
  #schema:
    | { readonly version: unknown; readonly read: Callers; readonly write: Callers }
    | undefined;

  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  get redefinesBuiltIn(): boolean {
    return this.#redefined.size > 0;
  }

  add(given: string): void {
    const name = given.toLowerCase();
    this.#names.add(name);
    if (isBuiltIn(name)) this.#redefined.add(name);
    this.#schema = undefined;
  }

  /** Returns the function whose absence caused an error of the leader. */
  missingIn(error: unknown): string | undefined {
    const name = MISSING.exec((error as Error).message)?.[1]?.toLowerCase();
    return name !== undefined && this.#names.has(name) ? name : undefined;
  }

  /** Returns a redefined function that the statement may call, as of the last `readSchema`. */
  redefinedIn({ sql, kind }: Plan): string | undefined {
    const tokens = tokenize(sql);
    if (tokens[0]?.word === "pragma") return undefined;
    if (tokens[0]?.word === "drop" && tokens[1]?.word !== "table") return undefined;
    const callers = this.#schema?.[kind === "read" ? "read" : "write"];
    if (tokens[0]?.word === "reindex") return callers?.values().next().value;
    return this.#callIn(tokens, callers);
  }

  readSchema(connection: Connection): void {
    const [version] = selectColumn(connection, "PRAGMA schema_version");
    if (version === this.#schema?.version) return;
    const objects = selectAll<Record<"type" | "owner" | "sql", string>>(connection, OBJECTS).map(
      ({ type, owner, sql }) => ({ type, owner: owner.toLowerCase(), tokens: tokenize(sql) }),
    );
    const read: Callers = new Map();
    const write: Callers = new Map();
    for (let size = -1; size < read.size + write.size; ) {
      size = read.size + write.size;
      for (const { type, owner, tokens } of objects) {
        // A read evaluates only views and generated columns.
        const isComputed = /^(view|table)$/.test(type) && tokens.some(({ word }) => word === "as");
        const inRead = isComputed && this.#callIn(tokens, type === "view" ? read : undefined);
        if (inRead) read.set(owner, inRead);
        const inWrite =
          write.get(owner) ?? this.#callIn(tokens, type === "table" ? undefined : write);
        if (inWrite) for (const table of [owner, ...parentsOf(tokens)]) write.set(table, inWrite);
      }
    }
    this.#schema = { version, read, write };
  }

  #callIn(tokens: readonly Token[], callers: Callers | undefined): string | undefined {
    for (const [at, { word, name }] of tokens.entries()) {
      const next = tokens[at + 1]?.word;
      const arrow = word === "-" && next === ">" && (tokens[at + 2]?.word === ">" ? "->>" : "->");
      const called = arrow || ((next === "(" || OPERATOR.test(word)) && name);
      if (called && this.#redefined.has(called)) return called;
      if (callers?.has(name)) return callers.get(name);
    }
    return undefined;
  }
}

/** The tables whose changes can cascade to the table with this definition. */
function parentsOf(tokens: readonly Token[]): string[] {
  if (!tokens.some(({ word }) => word === "cascade" || word === "set")) return [];
  return tokens.filter((_, at) => tokens[at - 1]?.word === "references").map(({ name }) => name);
}

export function onlyInLocalReads(name: string): Error {
  return notReplicable(
    `the application's function ${name}() in a write or in this transaction`,
    "the statement was not run; compute the value first and pass it as a parameter, or read outside the transaction",
  );
}
