import { EventEmitter } from "node:events";
import type { ReplicationError } from "../../../replication/errors.ts";
import type { Row, SqlParam } from "../../values.ts";
import { firstStatement } from "../plan.ts";
import { type Bindings, bindingsOf, bindTo } from "./bindings.ts";
import { type Callback, fail, misuse, optionalCallback, takeCallback } from "./callbacks.ts";
import { type Handle, handleOf } from "./handle.ts";
import { type Prepared, prepare } from "./quoted-strings.ts";
import type { Report } from "./scheduler.ts";

type Query = (wanted: "first" | "all") => Promise<Row[]>;

/** Marks a statement that runs once, for a method of the database. */
export const SINGLE_USE = Symbol("single use");

/** A statement that the application has dropped no longer prevents `close()`. */
const dropped = new FinalizationRegistry<Handle>((handle) => {
  handle.unfinished -= 1;
});

/** The `Statement` of the package `sqlite3`. */
export class Statement extends EventEmitter {
  declare readonly sql: string;
  declare lastID?: number;
  declare changes?: number;
  readonly #handle: Handle;
  readonly #isSingleUse: boolean;
  /** Its calls, until the database admits it. */
  #early: (() => void)[] | undefined = [];
  #phase: "unprepared" | "prepared" | "finalized" = "unprepared";
  /** Undefined for a text without a statement. */
  #prepared: Prepared | undefined;
  #values: SqlParam[] = [];
  /** The rows that further calls of `get()` return. */
  #rest: Iterator<Row, undefined> | undefined;

  constructor(database: unknown, sql: unknown, given?: unknown, use?: typeof SINGLE_USE) {
    super();
    const handle = handleOf(database);
    if (typeof sql !== "string") throw new TypeError("SQL query expected");
    if (given !== undefined && typeof given !== "function")
      throw new TypeError("Callback expected");
    const callback = takeCallback([given]);
    this.#handle = handle;
    this.#isSingleUse = use === SINGLE_USE;
    Object.defineProperty(this, "sql", { value: sql });
    handle.scheduler.admit({
      isExclusive: false,
      refuse: (error) => fail(handle.database, callback, error),
      start: () => {
        handle.scheduler.run(
          () => this.#prepare(callback),
          (error) => fail(this, callback, error),
        );
        for (const schedule of this.#early ?? []) schedule();
        this.#early = undefined;
      },
    });
  }

  bind(...args: unknown[]): this {
    const callback = takeCallback(args);
    return this.#schedule(args, callback, () => this.#report(callback, null));
  }

  run(...args: unknown[]): this {
    const callback = takeCallback(args);
    return this.#schedule(args, callback, async (query) => {
      this.#rest = (await query(this.#isSingleUse ? "first" : "all")).slice(1).values();
      const { lastInsertRowid, changes } = this.#handle.connection.state;
      if (callback !== undefined) Object.assign(this, { lastID: Number(lastInsertRowid), changes });
      return this.#report(callback, null);
    });
  }

  get(...args: unknown[]): this {
    const callback = takeCallback(args);
    return this.#schedule(args, callback, async (query) => {
      this.#rest ??= this.#isSingleUse ? (await query("first")).values() : await allOrFirst(query);
      const row = this.#rest.next().value;
      return row === undefined ? this.#report(callback, null) : this.#report(callback, null, row);
    });
  }

  all(...args: unknown[]): this {
    const callback = takeCallback(args);
    return this.#schedule(args, callback, async (query) =>
      this.#report(callback, null, await query("all")),
    );
  }

  each(...args: unknown[]): this {
    const complete = typeof args.at(-2) === "function" ? takeCallback(args) : undefined;
    const callback = takeCallback(args);
    const onError = (error: unknown): void => {
      if (callback === undefined) this.emit("error", error);
      else callback.call(this, error);
      if (this.#phase === "prepared") complete?.call(this, null, 0);
    };
    return this.#schedule(args, onError, async (query) => {
      const rows = await query("all");
      return () => {
        for (const row of rows) callback?.call(this, null, row);
        complete?.call(this, null, rows.length);
      };
    });
  }

  /** Indexes the rows by their first column. With two columns, the second is the value. */
  map(...args: unknown[]): this {
    const callback = args.pop() as Callback;
    const entryOf = (row: Row): unknown[] => {
      const values = Object.values(row);
      return [values[0], values.length > 2 ? row : values[1]];
    };
    return this.all(...args, (error: unknown, rows: Row[]) =>
      error ? callback(error) : callback(null, Object.fromEntries(rows.map(entryOf))),
    );
  }

  reset(given?: unknown): this {
    const callback = optionalCallback(given, 0);
    return this.#schedule([], callback, () => {
      this.#rest = undefined;
      return this.#report(callback, null);
    });
  }

  finalize(given?: unknown): EventEmitter {
    const callback = optionalCallback(given, 0);
    this.#schedule([], callback, () => {
      this.#phase = "finalized";
      this.#prepared = undefined;
      this.#rest = undefined;
      if (dropped.unregister(this)) this.#handle.unfinished -= 1;
      return this.#report(callback);
    });
    return this.#handle.database;
  }

  async #prepare(callback: Callback | undefined): Promise<Report> {
    const handle = this.#handle;
    const { text } = firstStatement(this.sql);
    if (text !== undefined) this.#prepared = await handle.run(prepare(handle.connection, text));
    this.#values = this.#prepared?.plan.parameters.names.map(() => null) ?? [];
    this.#phase = "prepared";
    if (this.#isSingleUse) return undefined;
    if (text !== undefined) {
      handle.unfinished += 1;
      dropped.register(this, handle, this);
    }
    return this.#report(callback, null);
  }

  #schedule(
    args: readonly unknown[],
    callback: Callback | undefined,
    work: (query: Query) => Promise<Report> | Report,
  ): this {
    const { scheduler, ticket } = this.#handle;
    const bindings = bindingsOf(args);
    const start = (): Promise<Report> | Report => {
      // The error of the preparation has been reported.
      if (this.#phase === "unprepared") return undefined;
      if (this.#phase === "finalized") throw misuse("Statement is already finalized");
      if (bindings.length > 0) this.#bind(bindings);
      return work((wanted) => this.#query(wanted, ticket));
    };
    const schedule = (): void => scheduler.run(start, (error) => fail(this, callback, error));
    if (this.#early === undefined) schedule();
    else this.#early.push(schedule);
    return this;
  }

  #bind(bindings: Bindings): void {
    this.#rest = undefined;
    if (this.#prepared) bindTo(this.#values, this.#prepared.plan.parameters, bindings);
  }

  async #query(wanted: "first" | "all", ticket: number): Promise<Row[]> {
    const prepared = this.#prepared;
    if (prepared === undefined) throw misuse("not an error");
    this.#rest = undefined;
    const rows = await this.#handle.run(this.#handle.query(prepared, this.#values, wanted, ticket));
    this.#rest = [].values();
    return rows;
  }

  #report(callback: Callback | undefined, ...results: unknown[]): Report {
    return callback && (() => callback.apply(this, results));
  }
}

/** If the result is too large for the leader, `get()` still returns its first row. */
async function allOrFirst(query: Query): Promise<Iterator<Row, undefined>> {
  try {
    return (await query("all")).values();
  } catch (error) {
    if ((error as ReplicationError).code !== "TOO_LARGE") throw error;
    const rows = await query("first");
    return (function* (): Generator<Row, undefined> {
      yield* rows;
      throw error;
    })();
  }
}
