import { ReplicationError } from "../../../replication/errors.ts";
import { SqliteError } from "../../errors.ts";
import { NativeDatabase } from "../../file/connection.ts";
import type { SqlParam } from "../../values.ts";
import type { DriverConnection } from "../connection.ts";
import { failureOf } from "../errors.ts";
import type { Plan } from "../plan.ts";
import type { Steps } from "../protocol.ts";
import { expandedSql } from "../scratch.ts";
import { isInsideCall, runCall } from "../termination.ts";
import type { ErrorClass, Original } from "./original.ts";

/** The state that a database shares with its statements and iterators. */
export class Handle {
  readonly connection: DriverConnection;
  readonly original: Original;
  readonly verbose: ((sql: string) => void) | undefined;
  isOpen = true;
  /** A statement is running, and may have called a function of the application. */
  isBusy = false;
  hasSafeIntegers = false;
  readonly iterators = new Set<{ buffer(): void }>();

  constructor(
    connection: DriverConnection,
    original: Original,
    verbose: ((sql: string) => void) | undefined,
  ) {
    this.connection = connection;
    this.original = original;
    this.verbose = verbose;
    connection.isDefensive = true;
  }

  get isUnsafe(): boolean {
    return !this.connection.isDefensive;
  }

  get isInTransaction(): boolean {
    this.#recover();
    return this.connection.isInTransaction;
  }

  checkNotBusy(allowsIterators = true): void {
    this.#recover();
    if (this.isBusy || (!allowsIterators && this.iterators.size > 0))
      throw new TypeError("This database connection is busy executing a query");
  }

  checkUsable(allowsIterators = true): void {
    if (!this.isOpen) throw new TypeError("The database connection is not open");
    this.checkNotBusy(allowsIterators);
  }

  /** Runs `work` as the handle's only activity. */
  exclusively<T>(work: () => T): T {
    this.isBusy = true;
    try {
      return runCall(work);
    } catch (error) {
      throw toDriverError(error, this.original.errorClass);
    } finally {
      this.isBusy = false;
    }
  }

  block<T>(steps: Steps<T>): T {
    return this.exclusively(() => this.connection.node.block(steps));
  }

  trace(plan: Plan, values: readonly SqlParam[]): void {
    const { verbose } = this;
    if (verbose !== undefined) this.exclusively(() => verbose(expandedSql(plan, values)));
  }

  /** An iterator keeps its snapshot, in which later reads would miss this handle's writes. */
  bufferIterators(): void {
    for (const iterator of this.iterators) iterator.buffer();
  }

  /** Cleans up after a call that was terminated; see `isInsideCall`. */
  #recover(): void {
    this.connection.node.recover();
    if (!this.isBusy || isInsideCall()) return;
    if (this.isOpen) this.block(this.connection.resynchronize());
    else this.isBusy = false;
  }
}

/** An exception of the application's own function is returned unchanged. */
export function toDriverError(error: unknown, errorClass: ErrorClass): unknown {
  const isOwn = [SqliteError, ReplicationError, NativeDatabase.SqliteError].some(
    (one) => error instanceof one,
  );
  if (!isOwn || error instanceof errorClass) return error;
  const { code, message, extra } = failureOf(error);
  return Object.assign(new errorClass(message, code), extra);
}
