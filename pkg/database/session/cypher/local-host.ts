// The published declarations need no `lib` setting of the application.
/// <reference lib="es2024.promise" preserve="true" />

import { type Awaitable, type QueryMemory, TransientMap } from "../../../base/index.ts";
import type { Clock, Timers } from "../../../runtime/index.ts";
import type { GraphSnapshots, SchemaDefinition } from "../../../storage/index.ts";
import {
  APOC_PROCEDURES,
  CypherEngine,
  CypherError,
  type Procedure,
  type RuleName,
  runtimeLimitError,
} from "../../cypher/index.ts";
import { TOKENS_MAX } from "../token-limit.ts";
import { surveyConstraint } from "./constraint-builds.ts";
import { HostedTransaction, type HostedTransactionDeps } from "./hosted-transaction.ts";
import { LOCK_PROCEDURES } from "./lock-procedures.ts";
import { PROCEDURES } from "./procedures.ts";
import type {
  Answer,
  Batch,
  BatchFailure,
  Begun,
  Changes,
  FailedQuery,
  QueryHost,
  Replayed,
  Shown,
  Survey,
  TransactionStart,
} from "./protocol.ts";
import { type Statement, terminated } from "./statement-run.ts";
import { runSteps, type Steps } from "./steps.ts";
import { preloadVectors } from "./vector-preload.ts";

export interface LocalHostParts {
  readonly snapshots: GraphSnapshots;
  readonly memory: QueryMemory;
  readonly clock: Clock;
  readonly timers: Timers;
  /** The directory that LOAD CSV reads, if any. */
  readonly importDir: string | null;
  /** In addition to the built-in procedures. */
  readonly procedures?: readonly Procedure[] | undefined;
  /** Optimizer rules that are not applied. */
  readonly disabledRules?: readonly RuleName[] | undefined;
  /** Called regularly by a running statement. It may call this host for other transactions. */
  readonly checkpoint?: (() => void) | undefined;
  /** Creates the result of a call that needs further time slices. */
  readonly deferResult?: (<T>() => PromiseWithResolvers<T>) | undefined;
}

/**
 * Runs queries in this thread, in time slices. Re-entrant: a call that needs no second slice returns
 * synchronously.
 */
export class LocalHost implements QueryHost {
  readonly #parts: LocalHostParts;
  readonly #deps: HostedTransactionDeps;
  readonly #transactions = new TransientMap<number, HostedTransaction>();
  /** The ids of transactions with a call in progress. One that is ended meanwhile is freed afterwards. */
  readonly #busy = new Set<number>();

  constructor(parts: LocalHostParts) {
    const procedures = [
      ...PROCEDURES,
      ...APOC_PROCEDURES,
      ...LOCK_PROCEDURES,
      ...(parts.procedures ?? []),
    ];
    this.#parts = parts;
    this.#deps = {
      ...parts,
      engine: new CypherEngine({
        procedures,
        disabledRules: parts.disabledRules ?? [],
        tokensMax: TOKENS_MAX,
      }),
      checkpoint: parts.checkpoint ?? (() => {}),
    };
  }

  run(id: number, statement: Statement, start?: TransactionStart): Awaitable<Answer<Begun>> {
    if (start !== undefined) this.#transactions.set(id, new HostedTransaction(this.#deps, start));
    return this.#call(id, (transaction) => transaction.run(statement));
  }

  fetch(id: number, statement: number): Awaitable<Answer<Batch>> {
    return this.#call(id, (transaction) => transaction.fetch(statement));
  }

  discard(id: number, statement: number): Awaitable<Answer<Batch>> {
    return this.#callAtOnce(id, (transaction) => transaction.discard(statement));
  }

  proceed(id: number, failure?: BatchFailure): Awaitable<Answer<Changes | undefined>> {
    return this.#call(id, (transaction) => transaction.proceed(failure));
  }

  changes(id: number): Awaitable<Answer<Changes>> {
    return this.#callAtOnce(id, (transaction) => transaction.changes());
  }

  replay(
    id: number,
    shown: readonly Shown[],
    start?: TransactionStart,
  ): Awaitable<Answer<Replayed>> {
    if (start !== undefined) this.#transactions.set(id, new HostedTransaction(this.#deps, start));
    return this.#call(id, (transaction) => transaction.replay(shown));
  }

  async survey(constraint: SchemaDefinition): Promise<Answer<Survey>> {
    const { snapshots, timers } = this.#parts;
    const snapshot = snapshots.open();
    try {
      const pause = () => new Promise<void>((resolve) => void timers.soon(resolve));
      return { value: await surveyConstraint(snapshot.source, constraint, pause) };
    } finally {
      snapshot.close();
    }
  }

  /** Returns at once: a pending call would make the pool send searches to another thread's cache. */
  preloadVectors(indexes: readonly string[]): void {
    preloadVectors(indexes, this.#parts.snapshots, this.#parts.timers, () => this.#busy.size > 0);
  }

  end(id: number): void {
    const transaction = this.#transactions.get(id);
    if (transaction === undefined) return;
    this.#transactions.delete(id);
    transaction.hasEnded = true;
    if (!this.#busy.has(id)) transaction.free();
  }

  async close(): Promise<void> {
    for (const id of [...this.#transactions.keys()]) this.end(id);
    this.#parts.snapshots.release();
  }

  #call<T>(id: number, call: (transaction: HostedTransaction) => Steps<T>): Awaitable<Answer<T>> {
    const { timers, deferResult = () => Promise.withResolvers() } = this.#parts;
    return runSteps(this.#answer(id, call), timers, deferResult<Answer<T>>);
  }

  *#answer<T>(id: number, call: (transaction: HostedTransaction) => Steps<T>): Steps<Answer<T>> {
    const transaction = this.#transactions.get(id);
    if (transaction === undefined) return toFailure(terminated());
    this.#busy.add(id);
    try {
      return { value: yield* call(transaction) };
    } catch (error) {
      return toFailure(error);
    } finally {
      this.#busy.delete(id);
      if (transaction.hasEnded) transaction.free();
    }
  }

  #callAtOnce<T>(id: number, call: (transaction: HostedTransaction) => T): Answer<T> {
    const transaction = this.#transactions.get(id);
    try {
      return transaction === undefined ? toFailure(terminated()) : { value: call(transaction) };
    } catch (error) {
      return toFailure(error);
    }
  }
}

/** @throws any error that is not a query's */
function toFailure(thrown: unknown): { readonly failed: FailedQuery } {
  // Encoding a row or a property can exceed a limit that computing it did not.
  const error = runtimeLimitError(thrown) ?? thrown;
  if (!(error instanceof CypherError)) throw error;
  const { kind, detail, code, phase, message, reason, position: place } = error;
  return { failed: { kind, detail, code, phase, message, reason, place } };
}
