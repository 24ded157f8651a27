import type { NoticeEffect } from "../graph/graph.js";
import type { RowHead, RowRecord } from "./row.js";

/** Storage of table rows by keyspace. A keyspace is created by its first row or its declaration. */
export interface RowStore {
  head(space: string, key: string): RowHead | undefined;
  /** Count and highest version of the rows whose keys begin with `prefix`. */
  many(space: string, prefix: string): { readonly count: number; readonly newest: number };
  /** Key, version and hash of every row in a keyspace, in any order. */
  heads(space: string): Iterable<RowHead & Pick<RowRecord, "key">>;
  /** @param exists - whether a row with that key is already stored */
  putRow(row: RowRecord, isThere: boolean): void;
  deleteRow(space: string, key: string): void;
  /** Drops a keyspace with all its rows. */
  dropSpace(space: string): void;
}

/**
 * Each row of this keyspace declares a secondary index. The key is the index name, and `data` lists
 * the indexed keyspace and its column positions, such as `["t1", 0, 2]`. A row without positions
 * only declares the keyspace. Indexes affect speed, never results.
 */
export const LOOK_UP_SPACE = "look_ups";

/**
 * Rows written to this keyspace are published in the change stream instead of being stored. `data`
 * lists the channel, the payload and the sender's process id. Keys only need to be distinct.
 */
export const NOTICE_SPACE = "notices";

/** @returns undefined if `data` is not a well-formed notification */
export function parseNotice(data: string | null | undefined): NoticeEffect | undefined {
  const list: unknown = JSON.parse(data ?? "null");
  if (!Array.isArray(list) || list.length !== 3) return undefined;
  const [channel, payload, processId] = list as readonly unknown[];
  const isNotice =
    typeof channel === "string" && typeof payload === "string" && Number.isSafeInteger(processId);
  return isNotice
    ? { kind: "notified", channel, payload, processId: processId as number }
    : undefined;
}

const LOOK_UP_ITEMS_MAX = 32;

export interface LookUp {
  readonly space: string;
  /** Zero-based positions of the indexed columns in a row's `data`. */
  readonly items: readonly number[];
}

/** @returns undefined if `data` is not a well-formed index declaration */
export function parseLookUp(data: string): LookUp | undefined {
  let list: unknown;
  try {
    list = JSON.parse(data);
  } catch {
    return undefined;
  }
  if (!Array.isArray(list) || list.length < 1 || list.length > LOOK_UP_ITEMS_MAX + 1)
    return undefined;
  const [space, ...items] = list as readonly unknown[];
  const areItems = items.every((item) => Number.isSafeInteger(item) && (item as number) >= 0);
  return areItems ? { space: space as string, items: items as readonly number[] } : undefined;
}
