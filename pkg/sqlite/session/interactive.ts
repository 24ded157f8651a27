import { READ_RULES, WRITE_RULES } from "../../replication/options/call-options.ts";
import { OptionChecker } from "../../replication/options/checker.ts";
import { oneOf } from "../../replication/options/rules.ts";
import type {
  ConnectionOptions,
  TransactionConnection,
  TransactionMode,
} from "../api/connection.ts";
import type { InteractiveTransaction, TransactionOptions, WriteReceipt } from "../api/types.ts";
import { invalid } from "../errors.ts";
import { narrowed, type StatementResult, unpackResult } from "../format/command.ts";
import { classify } from "../sql/classify.ts";
import { isOn } from "../sql/fixed-pragmas.ts";
import { copyParams, type SqlParams } from "../values.ts";
import { parseControl } from "./control.ts";
import type { Enclosing, OuterWrites } from "./outer-writes.ts";

type Source = { connect(options: ConnectionOptions): TransactionConnection };
type Callback<T> = (tx: InteractiveTransaction) => T | PromiseLike<T>;

export const TRANSACTION_OPTIONS = new OptionChecker<TransactionOptions>({
  ...READ_RULES,
  ...WRITE_RULES,
  mode: oneOf(["immediate", "deferred", "read"]),
});

/** Commits when the callback resolves, and rolls back when it rejects. */
export function runTransaction<T>(
  source: Source,
  outerWrites: OuterWrites,
  callback: Callback<T>,
  options: TransactionOptions,
): Promise<WriteReceipt & { readonly result: T }> {
  const run = () => runCallback(source, outerWrites, callback, options);
  return (options.mode ?? "immediate") === "immediate" ? outerWrites.write(options, run) : run();
}

async function runCallback<T>(
  source: Source,
  outerWrites: OuterWrites,
  callback: Callback<T>,
  { mode = "immediate", level, after, maxLagEntries, ...write }: TransactionOptions,
): Promise<WriteReceipt & { readonly result: T }> {
  const { timeoutMs, signal, requestId } = write;
  if (requestId !== undefined && mode !== "immediate")
    throw invalid('the transaction did not begin: requestId needs the mode "immediate"');
  const read = { level, after, maxLagEntries, timeoutMs, signal };
  const connection = source.connect({ read, write });
  const scope = new TransactionScope(connection, mode);
  try {
    const isDuplicate = await connection.begin(mode);
    const result = isDuplicate
      ? undefined
      : await outerWrites.run(scope, () => callback(scope.handle(0)));
    await scope.finish();
    // Only a retry needs the result in the log. Without one, it can be any value.
    const receipt = await connection.commit(requestId === undefined ? undefined : result);
    return { ...receipt, result: (isDuplicate ? receipt.result : result) as T };
  } finally {
    await connection.close();
    scope.onEnded();
  }
}

/** Keeps the callback's statements from running after the transaction has ended. */
class TransactionScope implements Enclosing {
  holdsLock: boolean;
  readonly #connection: TransactionConnection;
  readonly #mode: TransactionMode;
  readonly #closed = Promise.withResolvers<void>();
  #statements = 0;
  #running = 0;
  #lastCall: Promise<unknown> = Promise.resolve();
  #ended: unknown;
  #depth = 0;

  constructor(connection: TransactionConnection, mode: TransactionMode) {
    this.#connection = connection;
    this.#mode = mode;
    this.holdsLock = mode === "immediate";
  }

  get activity(): number | undefined {
    return this.#running > 0 ? undefined : this.#statements;
  }

  get ended(): Promise<void> {
    return this.#closed.promise;
  }

  onEnded(): void {
    this.holdsLock = false;
    this.#closed.resolve();
  }

  handle(depth: number): InteractiveTransaction {
    return {
      execute: (sql, params) => this.#execute(sql, params),
      query: async <R>(sql: string, params?: SqlParams) =>
        (await this.#execute<R>(sql, params)).rows,
      transaction: (callback) => this.#nest(depth, callback),
    };
  }

  finish(): Promise<void> {
    return this.#inOrder(async () => {
      this.#ended = invalid(
        "the statement was not run: its transaction has ended; await it inside the callback",
      );
    });
  }

  async #nest<T>(depth: number, callback: Callback<T>): Promise<T> {
    if (depth < this.#depth)
      throw invalid("a nested transaction is open: await it first, or nest through its own tx");
    this.#depth += 1;
    const name = `_nornic_${this.#depth}`;
    try {
      await this.#execute(`SAVEPOINT ${name}`);
      const result = await callback(this.handle(this.#depth));
      await this.#execute(`RELEASE ${name}`);
      return result;
    } catch (error) {
      try {
        await this.#execute(`ROLLBACK TO ${name}`);
        await this.#execute(`RELEASE ${name}`);
      } catch (failure) {
        this.#ended ??= failure;
      }
      throw error;
    } finally {
      this.#depth -= 1;
    }
  }

  async #execute<R>(sql: string, given?: SqlParams): Promise<StatementResult<R>> {
    const params = copyParams(given);
    checkAllowed(sql);
    const { changes, lastInsertRowid, columns, rows } = await this.#inOrder(() => {
      if (this.#mode === "deferred" && parseControl(sql) === undefined)
        this.holdsLock ||= !classify(sql).isReadOnly;
      return this.#connection.execute(sql, params);
    });
    const names = columns.map(({ name }) => name);
    return unpackResult(narrowed([changes, lastInsertRowid, names, rows]));
  }

  #inOrder<T>(call: () => Promise<T>): Promise<T> {
    const result = this.#lastCall.then(() => (this.#ended ? Promise.reject(this.#ended) : call()));
    this.#statements += 1;
    this.#running += 1;
    const settle = (): void => {
      this.#running -= 1;
    };
    this.#lastCall = result.then(settle, (error: unknown) => {
      settle();
      if (this.#connection.isAutocommit) this.#ended ??= error;
    });
    return result;
  }
}

function checkAllowed(sql: string): void {
  const control = parseControl(sql);
  if (control?.kind === "commit" || control?.kind === "rollback")
    throw invalid(
      "the statement was not run: return from the callback to commit, or throw to roll back",
    );
  if (control?.kind !== "pragma" || control.pragma.name !== "foreign_keys") return;
  if (isOn(control.pragma.argument ?? "on")) return;
  throw invalid(
    "PRAGMA foreign_keys has no effect in a transaction: use connect(), and set it before BEGIN",
  );
}
