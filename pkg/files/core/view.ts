/** What a member knows about one path. */

export interface Content {
  /** Equal for equal content. */
  readonly data: string;
  /** The permission bits and the modification time. */
  readonly attributes: string;
}

export interface Version {
  readonly version: string;
  /** Undefined for a deletion. */
  readonly content: Content | undefined;
}

/**
 * - `seeding`: the listed path is new to the log, and this member supplies its files.
 * - `starting`: the member has caught up, and runs the next instance.
 * - `running`: its disk is the application's, and changes are published.
 * - `idle`: another member leads.
 */
export type Phase = "seeding" | "starting" | "running" | "idle";

export interface PathView {
  readonly phase: Phase;
  /** `isOwn`: this member has published it in its current term. */
  readonly logged: (Version & { readonly isOwn: boolean }) | undefined;
  /** `isInHistory`: neither a restore nor a failover has dropped its entry. */
  readonly recorded: (Version & { readonly isInHistory: boolean }) | undefined;
  readonly disk: Content | undefined;
  /** A change on the disk was made in the recorded directory, and no power failure has followed. */
  readonly isTrusted: boolean;
}
