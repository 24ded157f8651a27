import { contentHash } from "../canonical.ts";

/**
 * A row of an SQL table, or an auxiliary row such as an entry of a unique constraint. Storage does
 * not interpret `data`.
 */
export interface RowRecord {
  /** The keyspace; see `RowStore`. */
  readonly space: string;
  /** Unique within the keyspace. */
  readonly key: string;
  /** A JSON array of strings, numbers and nulls. */
  readonly data: string;
  readonly version: number;
  readonly hash: number;
}

/** Suffices to check preconditions and to update the digest. */
export type RowHead = Pick<RowRecord, "version" | "hash">;

const KEYSPACE_NAME = /^[a-z][a-z0-9_]{0,62}$/;

/** Keyspace names are restricted because they become part of SQLite table names. */
export function isKeyspaceName(name: unknown): name is string {
  return typeof name === "string" && KEYSPACE_NAME.test(name);
}

export function rowId({ space, key }: Pick<RowRecord, "space" | "key">): string {
  return `${space}\0${key}`;
}

export function rowHash({ space, key, data, version }: Omit<RowRecord, "hash">): number {
  return contentHash(`t\0${space}\0${key}\0${data}\0${version}`);
}

export function rowRecord(row: Omit<RowRecord, "hash">): RowRecord {
  const { space, key, data, version } = row;
  return { space, key, data, version, hash: rowHash(row) };
}
