import type { Awaitable } from "../../base/index.ts";
import type { ComparableContent } from "./content.ts";
import type { SnapshotReader } from "./snapshot-reader.ts";

/** The stored state of a stopped node. Every `StateMachine` has these members. */
export interface OfflineState {
  snapshot(): Promise<SnapshotReader>;
  /** Without `check`, the state counts as valid if its snapshot can be read to the end. */
  readonly content?: Pick<ComparableContent, "check" | "mend"> | undefined;
}

/** Describes an application's own state, so that it is operated like the built-in kinds. */
export interface StateKindDescriptor {
  /**
   * A directory, a backup or a peer of another name is refused, so the name can never change.
   * Default: `custom`, which is also the name of a state machine without a descriptor.
   */
  readonly name?: string | undefined;
  /** For messages, such as `a ledger`. */
  readonly description?: string | undefined;
  /** The names of its files and directories in the data directory. Rejoin and restore move them. */
  readonly files?: readonly string[] | undefined;
  /**
   * A module that exports `onlyDeletes({ type, data })`: whether a command frees space, and so is
   * accepted on a nearly full disk. The replication thread imports it.
   */
  readonly commandRules?: URL | undefined;
  /** Opens the state of a stopped node for `nornicctl --state-kind`. */
  openOffline?(node: {
    readonly dataDir: string;
  }): Awaitable<OfflineState & { close(): Awaitable<void> }>;
}
