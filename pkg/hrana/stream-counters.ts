import type { ListenerConnection } from "../sqlite/api/connection.ts";
import { invalid } from "../sqlite/errors.ts";
import { verbOf } from "../sqlite/sql/classify.ts";
import { leadingWords, type Token } from "../sqlite/sql/tokens.ts";
import { COUNTERS, type SavedCounters } from "./baton-format.ts";

const DML = /^(insert|replace|update|delete)$/;
const INSERTS = /^(insert|replace)$/;

/**
 * Refuses `last_insert_rowid()` and `changes()` until a statement of the stream has set them. They
 * would return 0, while the client expects the value from its previous stream.
 */
export class StreamCounters {
  readonly #connection: ListenerConnection;
  /** The counters without a value. */
  #missing: Set<string>;

  constructor(connection: ListenerConnection, saved: SavedCounters | undefined) {
    this.#connection = connection;
    this.#missing = new Set(saved?.unsetCounters ?? COUNTERS);
  }

  save(): SavedCounters {
    return { unsetCounters: [...this.#missing] };
  }

  /** Throws if the statement reads a counter without a value. */
  check(tokens: readonly Token[]): void {
    for (const name of this.#missing) if (reads(tokens, name)) throw unsetCounter(name);
  }

  /** Whether `check` will pass for each statement if those before it succeed. */
  allows(statements: readonly (readonly Token[])[]): boolean {
    return [...this.#missing].every((name) => {
      const first = statements.find((tokens) => reads(tokens, name) || alwaysSets(tokens, name));
      return first === undefined || !reads(first, name);
    });
  }

  /** Call after a statement has run, even if it violated a constraint. */
  record(tokens: readonly Token[]): void {
    if (this.#missing.size === 0 || !DML.test(verbOf(tokens))) return;
    this.#missing.delete("changes");
    if (this.#connection.save().lastInsertRowid !== "0") this.#missing.delete("last_insert_rowid");
  }

  /** Returns the counters to the state of a new stream. */
  reset(): void {
    this.#connection.restore({ ...this.#connection.save(), changes: 0, lastInsertRowid: "0" });
    this.#missing = new Set(COUNTERS);
  }
}

export function readsCounter(tokens: readonly Token[]): boolean {
  return COUNTERS.some((name) => reads(tokens, name));
}

function reads(tokens: readonly Token[], counter: string): boolean {
  // The empty parentheses tell the function from a table with a list of columns.
  const call = tokens.findIndex(
    ({ name }, at) =>
      name === counter && tokens[at + 1]?.word === "(" && tokens[at + 2]?.word === ")",
  );
  if (call < 0) return false;
  const verb = verbOf(tokens);
  const follows = (words: RegExp): boolean =>
    tokens.slice(0, call).some(({ word }) => words.test(word));
  // A trigger, a view or a default only stores the call.
  if (verb === "create")
    return /^create (temp\w* )?table /.test(leadingWords(tokens)) && follows(/^(select|values)$/);
  if (verb === "alter" || verb === "explain") return false;
  return !(counter === "last_insert_rowid" && INSERTS.test(verb) && follows(/^returning$/));
}

function alwaysSets(tokens: readonly Token[], counter: string): boolean {
  if (counter === "changes") return DML.test(verbOf(tokens));
  const source = tokens.find(({ word }) => word === "values" || word === "select");
  const maySkipRows = tokens.some(({ word }) => word === "ignore" || word === "conflict");
  return INSERTS.test(tokens[0]?.word ?? "") && source?.word !== "select" && !maySkipRows;
}

function unsetCounter(name: string): Error {
  const field = name === "changes" ? "rowsAffected" : "lastInsertRowid";
  return invalid(
    `the statement was not run: ${name}() has no value on a new stream until a write sets it. Use the ${field} of the write's result or RETURNING, or send both statements in one batch()`,
  );
}
