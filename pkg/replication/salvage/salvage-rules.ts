import type { Position, Term } from "../../base/index.ts";
import type { CommandToSql } from "../ports/command-sql.ts";
import type { Entry, VersionGuards } from "../ports/index.ts";

/** What salvage knows about the entries of a log. */
export interface SalvageRules {
  /**
   * Rewrites the expected record versions of conditional writes, because a version is a log index
   * and replayed writes get new indexes. If omitted, commands are replayed unchanged.
   */
  readonly guards?: VersionGuards | undefined;
  /** Why a replay on other data can give a wrong result; undefined if preconditions prevent that. */
  readonly replayHazard?: string | undefined;
  /** Defined if the commands are SQL. They are then offered as a script, and never replayed. */
  readonly toSql?: CommandToSql | undefined;
  /** Whether the primary of `epoch` is known to have the entries up to this one. */
  readonly isShared?: ((entry: Position, epoch: Term) => boolean) | undefined;
  /** For each entry, whether this node is known to have rejected, aborted or skipped its command. */
  readonly findRejected?: ((entries: readonly Entry[]) => readonly boolean[]) | undefined;
}
