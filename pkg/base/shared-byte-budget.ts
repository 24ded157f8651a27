import type { ByteBudget } from "./byte-budget.ts";

const KIB = 1_024;

/**
 * The KiB that each thread holds of a budget, in shared memory. There is no shared total: a thread
 * that is terminated between two updates would leave it wrong for good.
 */
export type BudgetLedger = Int32Array;

export function budgetLedger(slots: number): BudgetLedger {
  return new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT * slots));
}

/** The reservations of all threads. */
export function ledgerBytes(ledger: BudgetLedger): number {
  let kib = 0;
  for (let slot = 0; slot < ledger.length; slot += 1) kib += Atomics.load(ledger, slot);
  return kib * KIB;
}

/** Releases all reservations of a thread that has ended. */
export function clearLedgerSlot(ledger: BudgetLedger, slot: number): void {
  Atomics.store(ledger, slot, 0);
}

/**
 * One thread's access to a budget that several threads share. Two threads that compete for the last
 * bytes may both be refused, but are never both admitted.
 * @param slot - used by no other budget object while this thread lives
 */
export function sharedByteBudget(ledger: BudgetLedger, slot: number, bytesMax: number): ByteBudget {
  let used = 0;
  const publish = (bytes: number): void => void Atomics.store(ledger, slot, Math.ceil(bytes / KIB));
  const fits = (bytes: number): boolean => {
    let total = bytes;
    for (let other = 0; other < ledger.length; other += 1)
      if (other !== slot) total += Atomics.load(ledger, other) * KIB;
    return total <= bytesMax;
  };
  return {
    bytesMax,
    reserve(bytes) {
      const wanted = used + bytes;
      // Checked before it is published too, so that a hopeless request cannot fail another thread's.
      if (!fits(wanted)) return false;
      publish(wanted);
      if (!fits(wanted)) {
        publish(used);
        return false;
      }
      used = wanted;
      return true;
    },
    release(bytes) {
      used -= bytes;
      publish(used);
    },
  };
}
