/**
 * A baton is a prefix, a dot, and the stream's state as JSON in Base64. Any node reads it, so it is a
 * peer format. It is not signed: it holds only what its client could set with statements.
 */

import { isSafeCount } from "../base/index.ts";
import type { SavedConnection } from "../sqlite/api/connection.ts";
import { SQLITE_LIMITS } from "../sqlite/limits.ts";
import { isFlag } from "../sqlite/sql/fixed-pragmas.ts";
import { streamExpired } from "./responses.ts";

export const COUNTERS = ["last_insert_rowid", "changes"];

export interface SavedForeignKeys {
  /** Present once the stream has set the pragma. */
  readonly foreignKeys?: "set" | "carried" | undefined;
  /**
   * Present once the stream has turned foreign keys off. `stream`: it has not flagged its client,
   * so its `ON` leaves the flag, which another process may have set.
   */
  readonly offScope?: "stream" | "client" | undefined;
}

export interface SavedCounters {
  /** The functions whose values no statement has set. */
  readonly unsetCounters: readonly string[];
}

export interface SavedTransaction {
  /** The savepoint that began the transaction, if one did. */
  readonly savepoint?: string | undefined;
  /** The inner savepoints from the first that has the same name. */
  readonly shadowing?: readonly string[];
}

export interface SavedStream extends SavedForeignKeys, SavedCounters {
  readonly connection?: SavedConnection;
  readonly transaction?: SavedTransaction | undefined;
}

export interface Baton extends SavedStream {
  /** Present while a node holds the stream. `key` is random, and valid for one request. */
  readonly held?: { readonly node?: string | undefined; readonly key: string };
}

export function encodeBaton(baton: Baton): string {
  return `state.${Buffer.from(JSON.stringify(baton)).toString("base64url")}`;
}

export function decodeBaton(text: string): Baton {
  const baton = parseState(text.split(".", 2)[1] ?? "");
  if (baton === undefined) throw streamExpired();
  return baton;
}

function parseState(state: string): Baton | undefined {
  try {
    const baton = JSON.parse(Buffer.from(state, "base64url").toString()) as Required<Baton>;
    const { changes, lastInsertRowid, toggled, temporaries = [] } = baton.connection;
    const isValid =
      isSafeCount(changes) &&
      Array.isArray(baton.transaction?.shadowing ?? []) &&
      String(BigInt.asIntN(64, BigInt(lastInsertRowid))) === lastInsertRowid &&
      toggled.every((flag) => typeof flag === "string" && isFlag(flag)) &&
      temporaries.length <= SQLITE_LIMITS.droppedTemporariesKept &&
      temporaries.every(([name]) => typeof name === "string") &&
      baton.unsetCounters.every((name) => COUNTERS.includes(name));
    return isValid ? baton : undefined;
  } catch {
    return undefined;
  }
}
