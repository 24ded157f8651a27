import { notReplicable } from "../errors.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { type Token, tokenize } from "../sql/tokens.ts";
import type { Plan } from "./plan.ts";
import { type Callers, findCallers, reachedBy } from "./schema-callers.ts";
import { isBuiltIn } from "./scratch.ts";

/** The keywords that call the function of the same name. */
const OPERATOR = /^(like|glob|regexp|match|current_(time|date|timestamp))$/;
const MISSING =
  /(?:no such (?:function|table|module)|unknown function): (?:main\.)?(.+?)(?:\(\))?$/;

/**
 * The functions that the application has defined on a handle, and that the leader lacks. The leader
 * fails a statement with a new name. For a built-in name it would call its own function, so such
 * calls are searched for in the statement and the schema.
 */
export class OwnFunctions {
  readonly #names = new Set<string>();
  readonly #redefined = new Set<string>();
  #schema: (Callers & { readonly version: unknown }) | undefined;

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
    return this.#callIn(tokens) ?? reachedBy(tokens, callers);
  }

  readSchema(connection: Connection): void {
    const [version] = selectColumn(connection, "PRAGMA schema_version");
    if (version === this.#schema?.version) return;
    this.#schema = { version, ...findCallers(connection, (_, tokens) => this.#callIn(tokens)) };
  }

  #callIn(tokens: readonly Token[]): string | undefined {
    for (const [at, { word, name }] of tokens.entries()) {
      const next = tokens[at + 1]?.word;
      const arrow = word === "-" && next === ">" && (tokens[at + 2]?.word === ">" ? "->>" : "->");
      const called = arrow || ((next === "(" || OPERATOR.test(word)) && name);
      if (called && this.#redefined.has(called)) return called;
    }
    return undefined;
  }
}

export function onlyInLocalReads(name: string): Error {
  return notReplicable(
    `the application's function ${name}() in a write or in this transaction`,
    "the statement was not run; compute the value first and pass it as a parameter, or read outside the transaction",
  );
}
