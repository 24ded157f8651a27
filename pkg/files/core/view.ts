/** What the decisions know about a path, a reading and a start. */

export interface Content {
  /** Equal for equal content. A symbol stands for content that is no version of the log. */
  readonly data: string | symbol;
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

/** What a cut has found at one path. */
export interface Reading {
  /**
   * - `interrupted`: the file has shrunk or gone during the reading, which therefore has no content.
   * - `failed`: it is unreadable, or past a limit, so the cut cannot be logged.
   */
  readonly kind: "read" | "interrupted" | "failed";
  /** It changed while it was being read, also if no event says so. */
  readonly isTorn: boolean;
  /** It has followed a WAL file, and so is one moment of that database, whatever its events. */
  readonly isFollowed: boolean;
}

export interface StartView {
  /** An instance has run on this disk, and neither a clean stop nor the log's files have followed. */
  readonly isUnclean: boolean;
  /** The log's last entry with files is that instance's, and the log has all that it has recorded. */
  readonly hasLastCut: boolean;
  /** The node has ended since, and all that the instance's clients were told is in the log. */
  readonly isRedundant: boolean;
  readonly isSameBoot: boolean;
  /** The list, its directories and their mounts are those of that instance, and none was emptied. */
  readonly hasSameDirectories: boolean;
}
