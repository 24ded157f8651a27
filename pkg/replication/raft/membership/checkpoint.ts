import type { LogIndex } from "../../../base/index.ts";
import type { LogStore } from "../../ports/index.ts";
import type { ConfigEntry } from "../core/membership.ts";
import type { RaftState } from "../core/state.ts";
import { type MembersFile, neededFrom } from "./members-file.ts";

/**
 * Copies Raft membership configurations to a separate file (the members file) before log compaction
 * removes their entries.
 */
export class MembershipCheckpoint {
  readonly #file: MembersFile;
  readonly #log: LogStore;
  /** The configurations last written to the file. */
  #saved: readonly ConfigEntry[] | undefined;

  constructor(file: MembersFile, log: LogStore) {
    this.#file = file;
    this.#log = log;
  }

  /**
   * Saves the membership configurations before the log is compacted.
   * @returns the index up to which the log may be compacted: `upTo`, or, while a snapshot is being
   * installed, the index up to which it is already compacted
   */
  async beforeCompaction(upTo: LogIndex, state: () => RaftState): Promise<LogIndex> {
    const { base } = this.#log;
    const { configs } = state();
    // The members file records a snapshot install in progress; overwriting it would erase that
    // record.
    const isInstalling = () => state().installing !== null;
    if (configs !== this.#saved && !isInstalling()) {
      await this.#file.write({ configs: neededFrom(configs, base.index), installing: null });
      this.#saved = configs;
    }
    return isInstalling() ? base.index : upTo;
  }
}
