import { notReplicable } from "../../errors.ts";
import type { Connection } from "../../file/connection.ts";
import { backUp, checkDestination, type Progress, serialize } from "../copies.ts";
import { EXTENSION_HINT } from "../errors.ts";
import { planOf, splitScript } from "../plan.ts";
import { nativeArguments } from "../values.ts";
import { booleanOption, checkString, optionsOf, toggleOf } from "./arguments.ts";
import { type Handle, toDriverError } from "./handle.ts";
import { Statement } from "./statement.ts";
import { transactionOf } from "./transaction.ts";

/** The methods of better-sqlite3's `Database` for the replicated file. */
export class ReplicatedDatabase {
  readonly #handle: Handle;
  /** The object that the application holds. */
  readonly #self: object;

  constructor(handle: Handle, self: object) {
    this.#handle = handle;
    this.#self = self;
  }

  prepare(sql: unknown): Statement {
    checkString(sql);
    this.#handle.checkUsable();
    return new Statement(this.#handle, this.#self, sql);
  }

  exec(script: unknown): object {
    checkString(script);
    const handle = this.#handle;
    handle.checkUsable(handle.isUnsafe);
    for (const sql of handle.exclusively(() =>
      splitScript(script, handle.connection.isInTransaction),
    ))
      this.#run(sql);
    return this.#self;
  }

  transaction(body: unknown): unknown {
    if (typeof body !== "function") throw new TypeError("Expected first argument to be a function");
    this.#handle.checkUsable();
    return transactionOf(this.#handle, this.#self, (sql) => this.#run(sql), body as () => unknown);
  }

  pragma(source: unknown, options?: unknown): unknown {
    checkString(source);
    const isSimple = booleanOption(optionsOf(options), "simple");
    this.#handle.checkUsable(this.#handle.isUnsafe);
    const statement = new Statement(this.#handle, this.#self, `PRAGMA ${source}`, "pragma");
    return isSimple ? statement.pluck().get() : statement.all();
  }

  explain(source: unknown): unknown[] {
    checkString(source);
    this.#handle.checkUsable();
    return new Statement(this.#handle, this.#self, `EXPLAIN ${source}`, "explain").all();
  }

  async backup(destination: unknown, options?: object): Promise<Progress> {
    checkString(destination);
    const handle = this.#handle;
    try {
      if (!handle.isOpen) handle.checkUsable();
      checkDestination(handle.connection, destination.trim());
      return await backUp(handle.connection, destination.trim(), options);
    } catch (error) {
      if (!handle.isOpen) handle.checkUsable();
      throw toDriverError(error, handle.original.errorClass);
    }
  }

  serialize(options?: object): Buffer {
    this.#handle.checkUsable(false);
    return this.#handle.block(serialize(this.#handle.connection, options));
  }

  function(...args: unknown[]): object {
    return this.#define("function", args);
  }

  aggregate(...args: unknown[]): object {
    return this.#define("aggregate", args);
  }

  table(...args: unknown[]): object {
    return this.#define("table", args);
  }

  loadExtension(file: unknown): never {
    checkString(file);
    this.#handle.checkUsable(false);
    const refusal = notReplicable("loadExtension()", EXTENSION_HINT);
    throw toDriverError(refusal, this.#handle.original.errorClass);
  }

  defaultSafeIntegers(...args: unknown[]): object {
    this.#handle.hasSafeIntegers = toggleOf(args);
    return this.#self;
  }

  unsafeMode(...args: unknown[]): object {
    this.#handle.connection.isDefensive = !toggleOf(args);
    return this.#self;
  }

  close(): object {
    const handle = this.#handle;
    if (!handle.isOpen) return this.#self;
    handle.checkUsable(false);
    handle.isOpen = false;
    handle.block(handle.connection.close());
    return this.#self;
  }

  /** Runs a statement to its end, with NULL for its parameters. */
  #run(sql: string): void {
    const handle = this.#handle;
    const { connection } = handle;
    handle.checkUsable(handle.isUnsafe);
    const plan = handle.exclusively(() => planOf(sql));
    const values = plan.parameters.names.map(() => null);
    const local = (): void =>
      void connection.reader
        .prepare(plan.localSql as string)
        .all(...nativeArguments(plan.parameters, values));
    handle.trace(plan, values);
    if (plan.kind !== "read") handle.bufferIterators();
    handle.block(connection.execute({ plan, values, local, convert: () => {} }));
  }

  #define(method: "function" | "aggregate" | "table", args: readonly unknown[]): object {
    const handle = this.#handle;
    const { connection, hasSafeIntegers } = handle;
    const [name, options] = args;
    checkString(name);
    handle.checkUsable(false);
    const define = (native: Connection): void => {
      native.defaultSafeIntegers(hasSafeIntegers);
      Reflect.apply(native[method], native, args);
    };
    // SQLite distinguishes functions by their name and their number of arguments.
    const { varargs, step = args.at(-1), inverse } = Object(options);
    const key = [method, name, varargs, step?.length, inverse?.length].map(String).join();
    handle.block(connection.node.file.enterForSchema());
    connection.thenLeave(() => handle.exclusively(() => connection.reader.define(key, define)));
    connection.functions.add(name);
    return this.#self;
  }
}
