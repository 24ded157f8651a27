import type { RowOverlay } from "../../../storage/index.ts";
import { admitSnapshot, idleConnectionsMax } from "../../../storage/sqlite/connection-memory.ts";
import { makeRoomForCommand } from "../measured-room.ts";
import { RetainedMemory } from "../retained-memory.ts";
import type { Catalogs } from "./catalogs.ts";
import { dataRestored } from "./errors.ts";
import type { BufferedWrites, History, TransactionRef } from "./protocol.ts";
import { type SqlHostParts, View } from "./view.ts";

interface PinnedTransaction {
  view: View;
  /** Accepted writes move to a temporary table, but the commit reads them all back. */
  readonly memory: RetainedMemory;
  acceptedBytes: number;
  /** The writes of the last execution. The next call says whether the session accepted it. */
  pending:
    | { readonly execution: number; readonly writes: BufferedWrites; readonly bytes: number }
    | undefined;
}

/** A written row with its locks and preconditions, without its data. */
const ROW_BYTES = 400;

export const writeSetBytes = ({ rows }: BufferedWrites): number =>
  rows.reduce((sum, { data }) => sum + ROW_BYTES + 2 * (data?.length ?? 0), 0);

/** One worker's pool of connections, and the transactions that are pinned to it. */
export class Snapshots {
  readonly #parts: SqlHostParts;
  readonly #catalogs: Catalogs;
  readonly #idle: View[] = [];
  readonly #transactions = new Map<number, PinnedTransaction>();
  /** The histories of the transactions that got no snapshot. Their next call tries again. */
  readonly #refused = new Map<number, History>();

  constructor(parts: SqlHostParts, catalogs: Catalogs) {
    this.#parts = parts;
    this.#catalogs = catalogs;
  }

  /** Returns the snapshot that a statement reads, which the caller must pass to `leave`. */
  enter(ref: TransactionRef | undefined): View {
    if (ref === undefined) return this.#take();
    const transaction = this.#resolve(ref);
    if (ref.isRenewed && ref.history === undefined) this.#renew(transaction);
    keepAccepted(transaction, ref);
    transaction.view.users += 1;
    return transaction.view;
  }

  leave(view: View): void {
    view.users -= 1;
    if (view.users > 0) return;
    view.reader.end();
    if (this.#idle.length < idleConnectionsMax(this.#parts.connections)) this.#idle.push(view);
    else view.reader.close();
  }

  /** Holds an execution's writes until the session accepts or discards it. */
  propose(ref: TransactionRef, execution: number, writes: BufferedWrites): void {
    const transaction = this.#resolve({ ...ref, history: undefined });
    const bytes = writeSetBytes(writes);
    transaction.memory.growTo(transaction.acceptedBytes + bytes);
    transaction.pending = { execution, writes, bytes };
  }

  /** The transaction's accepted writes. */
  overlayOf(ref: TransactionRef): RowOverlay {
    const transaction = this.#resolve(ref);
    keepAccepted(transaction, ref);
    return transaction.view.reader.rows;
  }

  /** Reads all accepted writes of the transaction back into memory. */
  writesToCommit(ref: TransactionRef): BufferedWrites {
    const overlay = this.overlayOf(ref);
    makeRoomForCommand(this.#resolve(ref).acceptedBytes);
    return overlay.all();
  }

  releaseSavepoint(ref: TransactionRef, number: number): void {
    const rest = this.#refused
      .get(ref.id)
      ?.filter((one) => typeof one !== "number" || one < number);
    if (rest === undefined) this.overlayOf(ref).release(number);
    else this.#refused.set(ref.id, rest);
  }

  rollBackTo(ref: TransactionRef, number: number): void {
    const history = this.#refused.get(ref.id);
    if (history === undefined) this.overlayOf(ref).rollBackTo(number);
    else this.#refused.set(ref.id, history.slice(0, history.indexOf(number) + 1));
  }

  /** Closes a transaction's snapshot, but keeps its writes. */
  rest(id: number): void {
    this.#transactions.get(id)?.view.reader.rest();
  }

  end(id: number): void {
    const transaction = this.#transactions.get(id);
    this.#transactions.delete(id);
    this.#refused.delete(id);
    transaction?.memory.release();
    if (transaction !== undefined) this.leave(transaction.view);
  }

  /** Closes all connections. No statement may be running, and no cursor open. */
  release(): void {
    for (const id of [...this.#transactions.keys()]) this.end(id);
    this.#refused.clear();
    for (const view of this.#idle.splice(0)) view.reader.close();
  }

  #resolve({ id, history = this.#refused.get(id) }: TransactionRef): PinnedTransaction {
    const known = this.#transactions.get(id);
    if (known !== undefined) return known;
    if (history === undefined) throw dataRestored();
    this.#refused.set(id, history);
    admitSnapshot(this.#parts.connections, "transaction");
    const memory = new RetainedMemory(this.#parts.memory?.writeSets);
    const transaction = { view: this.#take(), memory, acceptedBytes: 0, pending: undefined };
    const overlay = transaction.view.reader.rows;
    try {
      for (const step of history) {
        if (typeof step === "number") overlay.savepoint(step);
        else overlay.keep(step.rows, step);
      }
    } catch (error) {
      this.leave(transaction.view);
      throw error;
    }
    this.#refused.delete(id);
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
    admitSnapshot(this.#parts.connections, "transaction");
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
  if (pending?.execution !== accepted) return;
  transaction.acceptedBytes += pending.bytes;
  view.reader.rows.keep(pending.writes.rows, pending.writes);
}
