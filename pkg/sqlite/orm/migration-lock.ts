import { delay, type Random, type Timers } from "../../runtime/index.ts";
import { quoteName } from "../sql/tokens.ts";
import type { OrmDatabase } from "./options.ts";

const POLL_MS = 500;
const RENEW_MS = 2_000;
/** 30 s. Attempts are counted, not time, because a long transaction also delays the renewals. */
const STALE_ATTEMPTS = 60;
/** `is_locked` holds a random owner above these bits, and a count of renewals in them. */
const RENEWAL_BITS = 20;

export interface LockRow {
  readonly lockTable: string;
  readonly lockRowId: string;
}

/**
 * Locks the row of Kysely's Migrator with a lease. A transaction around the migrations would also
 * exclude other nodes, but SQLite ignores `PRAGMA foreign_keys = OFF` in one.
 * @returns a function that unlocks it
 */
export async function lockMigrations(
  database: OrmDatabase,
  { lockTable, lockRowId }: LockRow,
  { timers, random }: { readonly timers: Timers; readonly random: Random },
): Promise<() => Promise<void>> {
  const owner = Buffer.from(random.bytes(4)).readUInt32BE() + 1;
  const isOwn = `is_locked >> ${RENEWAL_BITS} = ${owner}`;
  const update = async (condition: string, value: string | number): Promise<number | undefined> => {
    const sql = `UPDATE ${quoteName(lockTable)} SET is_locked = iif(${condition}, ${value}, is_locked) WHERE id = ? RETURNING is_locked`;
    try {
      return Number((await database.execute(sql, [lockRowId])).rows[0]?.is_locked);
    } catch (error) {
      if (/^(SQLITE_BUSY|OVERLOADED|COMMIT_UNKNOWN)$/.test(Object(error).code)) return undefined;
      throw error;
    }
  };
  const locked = owner * 2 ** RENEWAL_BITS;
  let seen = 0;
  let attempts = 0;
  for (;;) {
    const value = await update(`is_locked IN (0, ${attempts < STALE_ATTEMPTS ? 0 : seen})`, locked);
    if (value === locked) break;
    attempts = value === seen ? attempts + 1 : 0;
    seen = value ?? seen;
    await delay(timers, POLL_MS);
  }
  const renew = (): void => {
    cancel = timers.after(RENEW_MS, renew);
    update(isOwn, "is_locked + 1").catch(() => {});
  };
  let cancel = timers.after(RENEW_MS, renew);
  return async () => {
    cancel();
    // The lease expires if this fails, and the result of the migrations must still be reported.
    await update(isOwn, 0).catch(() => {});
  };
}
