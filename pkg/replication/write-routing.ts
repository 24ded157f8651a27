/**
 * The ordering class of a write that a session sends. A session sends one write at a time, and other
 * writes may be waiting for its locks, so each class skips more of the queues that keep call order:
 * - `session`: passes the writes that wait in the client for a request id to be evaluated again.
 * - `entity locks`: the commit of a graph transaction. Its locks order it, so it is also retried
 *   after a later write was applied, and is never refused for a blocked key.
 * - `write lock`: the commit of a SQLite transaction. It also passes the router's queue.
 */
type Ordering = "session" | "entity locks" | "write lock";

/** What replication must know about an unusual write. An ordinary write has no such record. */
export interface WriteRouting {
  /** The term fence: only the leader of this term appends the write, and it is never forwarded. */
  readonly term?: number | undefined;
  /** Without one, the write keeps call order. */
  readonly ordering?: Ordering | undefined;
  /** The write is part of the setup that a program repeats at each start, and activates no backup. */
  readonly isSetup?: boolean | undefined;
  /**
   * The caller did not choose the timeout, which allows for a long execution. The write therefore
   * waits for a leader only as long as one without a timeout.
   */
  readonly isDefaultTimeout?: boolean | undefined;
}

export const UNDER_ENTITY_LOCKS: WriteRouting = { ordering: "entity locks" };
