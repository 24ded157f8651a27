import { notReplicable } from "../../errors.ts";
import { ReplicatedDatabase } from "../better-sqlite3/database.ts";
import { Handle, toDriverError } from "../better-sqlite3/handle.ts";
import type { ErrorClass } from "../better-sqlite3/original.ts";
import { withBlobsAsText } from "../blob-patterns.ts";
import { DriverConnection } from "../connection.ts";
import { cannotOpen } from "../errors.ts";
import type { DriverNode, NodeOf } from "../node.ts";
import { firstStatement, planOf, splitScript } from "../plan.ts";
import { prepare } from "../sqlite3/quoted-strings.ts";
import { detachIterators, Query } from "./query.ts";
import { QueryCache } from "./query-cache.ts";

export interface AdapterOptions {
  readonly isReadOnly?: boolean;
  readonly hasForeignKeys: boolean;
  readonly busyMs: number;
  /** A double-quoted name that matches no column is a string. */
  readonly hasQuotedStrings?: boolean;
  /** Throws for a statement that only the original can run. */
  readonly check?: (sql: string) => void;
}

/** The replicated file, as a driver has named it. */
export class AdapterFile {
  readonly #name: string;
  readonly #nodeOf: NodeOf;
  readonly #errorClass: ErrorClass;
  readonly #node: DriverNode | undefined;

  constructor(name: string, nodeOf: NodeOf, toError: (message: string, code: string) => Error) {
    this.#name = name;
    this.#nodeOf = nodeOf;
    // `new` on this yields the driver's own error, whose class cannot be extended.
    function DriverError(message: string, code: string): Error {
      return toError(message, code);
    }
    this.#errorClass = DriverError as unknown as ErrorClass;
    this.#node = this.#attempt(() => nodeOf(name));
  }

  /** False for a file of the real driver. */
  get isReplicated(): boolean {
    return this.#node !== undefined;
  }

  toError(error: unknown): unknown {
    return toDriverError(error, this.#errorClass);
  }

  refuse(feature: string, remedy: string): never {
    throw this.toError(notReplicable(feature, remedy));
  }

  open(options: AdapterOptions): AdapterDatabase {
    const node = this.#node as DriverNode;
    const uri = new URLSearchParams(/^file:[^?#]*\?([^#]*)/.exec(this.#name)?.[1]);
    const isReadOnly = options.isReadOnly === true || uri.get("mode") === "ro";
    const steps = DriverConnection.open(node, this.#nodeOf, {
      mustExist: isReadOnly || uri.get("mode") === "rw",
      isReadOnly,
      busyMs: options.busyMs,
      isBlocking: true,
      hasForeignKeys: options.hasForeignKeys,
    });
    const connection = this.#attempt(() => node.block(steps));
    const original = { errorClass: this.#errorClass, allowsPromises: () => false };
    return new AdapterDatabase(new Handle(connection, original, undefined), options);
  }

  #attempt<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw this.toError(cannotOpen(error));
    }
  }
}

/** A handle of the `better-sqlite3` driver, with the rules of SQLite's C interface. */
export class AdapterDatabase {
  readonly handle: Handle;
  readonly #options: AdapterOptions;
  readonly #queries = new QueryCache();

  constructor(handle: Handle, options: AdapterOptions) {
    this.handle = handle;
    this.#options = options;
  }

  get driver(): ReplicatedDatabase {
    detachIterators(this.handle);
    return new ReplicatedDatabase(this.handle, this);
  }

  /** Compiles the first statement of the text. @returns undefined if it has none */
  prepare(source: string): Query | undefined {
    const { handle } = this;
    handle.checkUsable();
    const { text } = handle.exclusively(() => firstStatement(source));
    if (text === undefined) return undefined;
    this.#options.check?.(text);
    if (this.#options.hasQuotedStrings) {
      const prepared = handle.block(prepare(handle.connection, text));
      return new Query(handle, prepared.plan, prepared.strings);
    }
    const plan = handle.exclusively(() => planOf(text));
    const create = () => new Query(handle, handle.block(withBlobsAsText(handle.connection, plan)));
    if (!plan.isReusable || handle.connection.hasUncommittedWrites) return create();
    handle.block(this.#queries.validate(handle.connection));
    return this.#queries.get(text) ?? this.#queries.add(text, create());
  }

  exec(script: string): void {
    const { handle } = this;
    handle.checkUsable();
    const { isInTransaction } = handle;
    const statements = handle.exclusively(() => splitScript(script, isInTransaction));
    for (const sql of statements) this.#options.check?.(sql);
    for (const sql of statements) {
      const mayHaveStrings = this.#options.hasQuotedStrings && sql.includes('"');
      const plan = mayHaveStrings
        ? handle.block(prepare(handle.connection, sql)).plan
        : handle.block(
            withBlobsAsText(
              handle.connection,
              handle.exclusively(() => planOf(sql)),
            ),
          );
      this.driver.exec(plan.sql);
    }
  }

  close(): void {
    this.handle.checkNotBusy();
    for (const end of this.handle.connection.reader.dependents) end();
    this.driver.close();
  }
}
