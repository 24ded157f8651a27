import type { NotificationEffect } from "../graph/graph.ts";
import type { RowHead, RowRecord } from "./row.ts";

/**
 * Stores rows by keyspace: a named set of rows, such as one SQL table. A keyspace is created when
 * its first row is written, or when a row of the index catalog declares it.
 */
export interface RowStore {
  head(space: string, key: string): RowHead | undefined;
  row(space: string, key: string): RowRecord | undefined;
  /** Count and highest version of the rows whose keys begin with `prefix`. */
  prefixStats(space: string, prefix: string): { readonly count: number; readonly newest: number };
  /** Key, version and hash of every row in a keyspace, in any order. */
  heads(space: string): Iterable<RowHead & Pick<RowRecord, "key">>;
  /** @param exists - whether a row with that key is already stored */
  putRow(row: RowRecord, exists: boolean): void;
  deleteRow(space: string, key: string): void;
  dropKeyspace(space: string): void;
}

/**
 * The index catalog. Each row of this keyspace declares a secondary index: the key is the index
 * name, and `data` lists the indexed keyspace and its column positions, such as `["t1", 0, 2]`. A
 * position such as `"2 rtrim"` selects SQLite's RTRIM collation, which ignores trailing spaces. A
 * row without positions only declares the keyspace. Indexes affect speed, never results.
 */
export const INDEX_KEYSPACE = "look_ups";

/**
 * Rows written to this keyspace are published in the change stream instead of being stored. `data`
 * lists the channel, the payload and the sender's process id. Keys only need to be distinct.
 */
export const NOTIFICATION_KEYSPACE = "notices";

/** @returns undefined if `data` is not a well-formed notification */
export function parseNotification(data: string | null | undefined): NotificationEffect | undefined {
  const list: unknown = JSON.parse(data ?? "null");
  if (!Array.isArray(list) || list.length !== 3) return undefined;
  const [channel, payload, processId] = list as readonly unknown[];
  const isNotification =
    typeof channel === "string" && typeof payload === "string" && Number.isSafeInteger(processId);
  return isNotification
    ? { kind: "notified", channel, payload, processId: processId as number }
    : undefined;
}

const INDEX_COLUMNS_MAX = 32;

export interface IndexDeclaration {
  readonly space: string;
  readonly items: readonly IndexItem[];
}

export interface IndexItem {
  /** The zero-based position of the column in a row's `data`. */
  readonly position: number;
  readonly ignoresTrailingSpaces: boolean;
}

function parseItem(item: unknown): IndexItem | undefined {
  const trimmed = typeof item === "string" ? /^(\d{1,4}) rtrim$/.exec(item)?.[1] : undefined;
  const position = trimmed === undefined ? item : Number(trimmed);
  if (!Number.isSafeInteger(position) || (position as number) < 0) return undefined;
  return { position: position as number, ignoresTrailingSpaces: trimmed !== undefined };
}

/** @returns undefined if `data` is not a well-formed index declaration */
export function parseIndexDeclaration(data: string): IndexDeclaration | undefined {
  let list: unknown;
  try {
    list = JSON.parse(data);
  } catch {
    return undefined;
  }
  if (!Array.isArray(list) || list.length < 1 || list.length > INDEX_COLUMNS_MAX + 1)
    return undefined;
  const [space, ...given] = list as readonly unknown[];
  const items = given.flatMap((item) => parseItem(item) ?? []);
  return items.length === given.length ? { space: space as string, items } : undefined;
}
