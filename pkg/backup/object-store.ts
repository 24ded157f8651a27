export interface StoredObject {
  /** The path below the backup's location, with `/` as the separator. */
  readonly name: string;
  readonly sizeBytes: number;
}

/** The names that start with `prefix` and sort after `after`. */
export interface NameRange {
  readonly prefix?: string;
  readonly after?: string;
  /** The store may omit all names but the lowest. */
  readonly firstOnly?: boolean;
}

export const isInRange = (name: string, { prefix = "", after = "" }: NameRange): boolean =>
  name > after && name.startsWith(prefix);

/**
 * A directory or a bucket prefix. Every method rejects with `BackupError` `BACKUP_UNAVAILABLE` if
 * the store cannot be reached.
 */
export interface ObjectStore {
  /** The location, for messages. It contains no credentials. */
  readonly url: string;
  /** The number of requests that a background task may have in flight. */
  readonly concurrency: number;
  /** Lists the objects, in any order. */
  list(range?: NameRange): Promise<StoredObject[]>;
  /**
   * Stores an object atomically and durably. After a rejection it is either absent or complete.
   * @param sizeHint - the approximate size in bytes, if it may be large
   */
  put(name: string, body: AsyncIterable<Uint8Array>, sizeHint?: number): Promise<void>;
  /**
   * @param firstBytes - how much to fetch at first, if the caller may stop early
   * @throws BackupError `BACKUP_MISSING` if the object does not exist
   */
  get(name: string, firstBytes?: number): AsyncIterable<Uint8Array>;
  /** Succeeds if the object does not exist. */
  delete(name: string): Promise<void>;
  /** Removes what the uploads of crashed processes, begun before `beforeMs`, have left behind. */
  removeIncomplete(beforeMs: number): Promise<void>;
  /** Rejects if a process that started now could not write to the store. Stores no object. */
  rehearse?(): Promise<void>;
  /** Returns a value that changes with the contents of the store's credential files. */
  credentialsDigest?(): string;
  /** Aborts the requests in flight. */
  close(): void;
}
