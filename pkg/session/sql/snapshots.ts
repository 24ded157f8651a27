import type { RowOverlay } from "../../storage/index.js";
import type { Catalogs } from "./catalogs.js";
import { dataRestored } from "./errors.js";
import type { BufferedWrites, TransactionRef } from "./protocol.js";
import { type SqlHostParts, View } from "./view.js";

interface PinnedTransaction {
  view: View;
  /** The writes of the last execution. The next call says whether the session accepted it. */
  pending: { readonly execution: number; readonly writes: BufferedWrites } | undefined;
}

/** Connections that stay open for later statements. */
const IDLE_MAX = 4;

/** One worker's pool of connections, and the transactions that are pinned to it. */
export class Snapshots {
  readonly #parts: SqlHostParts;
  readonly #catalogs: Catalogs;
  readonly #idle: View[] = [];
  readonly #transactions = new Map<number, PinnedTransaction>();

  constructor(parts: SqlHostParts, catalogs: Catalogs) {
    this.#parts = parts;
    this.#catalogs = catalogs;
  }

  /** Returns the snapshot that a statement reads, which the caller must pass to `leave`. */
  enter(ref: TransactionRef | undefined): View {
    if (ref === undefined) return this.#take();
    const transaction = this.#resolve(ref);
    if (ref.isRenewed && ref.savepoints === undefined) this.#renew(transaction);
    keepAccepted(transaction, ref);
    transaction.view.users += 1;
    return transaction.view;
  }

  leave(view: View): void {
    view.users -= 1;
    if (view.users > 0) return;
    view.reader.end();
    if (this.#idle.length < IDLE_MAX) this.#idle.push(view);
    else view.reader.close();
  }

  /** Holds an execution's writes until the session accepts or discards it. */
  propose(ref: TransactionRef, execution: number, writes: BufferedWrites): void {
    this.#resolve({ ...ref, savepoints: undefined }).pending = { execution, writes };
  }

  /** The transaction's accepted writes. */
  overlayOf(ref: TransactionRef): RowOverlay {
    const transaction = this.#resolve(ref);
    keepAccepted(transaction, ref);
    return transaction.view.reader.rows;
  }

  /** Closes a transaction's snapshot, but keeps its writes. */
  rest(id: number): void {
    this.#transactions.get(id)?.view.reader.rest();
  }

  end(id: number): void {
    const transaction = this.#transactions.get(id);
    this.#transactions.delete(id);
    if (transaction !== undefined) this.leave(transaction.view);
  }

  /** Closes all connections. No statement may be running, and no cursor open. */
  release(): void {
    for (const id of [...this.#transactions.keys()]) this.end(id);
    for (const view of this.#idle.splice(0)) view.reader.close();
  }

  #resolve({ id, savepoints }: TransactionRef): PinnedTransaction {
    const known = this.#transactions.get(id);
    if (known !== undefined) return known;
    if (savepoints === undefined) throw dataRestored();
    const transaction = { view: this.#take(), pending: undefined };
    for (const number of savepoints) transaction.view.reader.rows.savepoint(number);
    this.#transactions.set(id, transaction);
    return transaction;
  }

  /** Open cursors keep their snapshot, so the transaction then moves to another connection. */
  #renew(transaction: PinnedTransaction): void {
    const { view } = transaction;
    if (view.users === 1) {
      view.renew();
      return;
    }
    transaction.view = this.#take();
    transaction.view.reader.rows.takeOver(view.reader.rows);
    this.leave(view);
  }

  #take(): View {
    const view = this.#idle.pop() ?? new View(this.#parts, this.#catalogs);
    view.users = 1;
    try {
      view.renew();
    } catch (error) {
      view.reader.close();
      throw error;
    }
    return view;
  }
}

function keepAccepted(transaction: PinnedTransaction, { accepted }: TransactionRef): void {
  const { view, pending } = transaction;
  transaction.pending = undefined;
  if (pending?.execution === accepted) view.reader.rows.keep(pending.writes.rows, pending.writes);
}
