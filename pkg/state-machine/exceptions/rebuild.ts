import { type Deferred, deferred, type LogIndex, toLogIndex } from "../../base/index.js";
import type { OutcomeLog } from "../../replication/outcomes/outcome-log.js";
import type { Entry } from "../../replication/ports/index.js";
import type { AnyDefinition } from "../application-state.js";
import type { InitialState } from "../initial-state.js";
import { MachineState } from "../machine-state.js";
import { totalBytes } from "../snapshot-codec.js";
import type { SnapshotStore } from "../snapshot-store.js";
import { contractError } from "../user-error.js";

interface RebuildDeps {
  readonly store: SnapshotStore;
  readonly outcomes?: OutcomeLog | undefined;
}

/** Builds the state before a command that threw, from the newest snapshot and the log. */
export class Rebuild<State extends object> {
  /** Resolved when the rebuild has ended, whether or not it succeeded. */
  readonly ended: Deferred = deferred();
  /** The size of what has been read. */
  bytes = 0;
  readonly #definition: AnyDefinition<State>;
  readonly #initial: InitialState<State>;
  readonly #deps: RebuildDeps;
  readonly #thrownAt: LogIndex;
  #state: MachineState<State> | undefined;

  constructor(
    definition: AnyDefinition<State>,
    initial: InitialState<State>,
    deps: RebuildDeps,
    thrownAt: LogIndex,
  ) {
    this.#definition = definition;
    this.#initial = initial;
    this.#deps = deps;
    this.#thrownAt = thrownAt;
  }

  /**
   * @returns the finished state, or the index of the entry that the next call must begin with
   * @throws ReplicationError `STORAGE_FAILED` if the replay does not repeat the earlier outcomes
   */
  async advance(
    entries: readonly Entry[],
    reportProgress: () => void,
  ): Promise<MachineState<State> | LogIndex> {
    const { store, outcomes } = this.#deps;
    if (this.#state === undefined) {
      const image = await store.load();
      this.bytes = totalBytes(image?.body ?? []);
      this.#state = new MachineState(this.#definition, image ?? this.#initial);
    } else if (entries.length === 0) {
      throw contractError(
        `apply() threw at entry ${this.#thrownAt}, and the state cannot be rebuilt: the log after entry ${this.#state.position.index} is unreadable`,
      );
    }
    for (const entry of entries) {
      const result = this.#state.apply(entry, reportProgress);
      if (result !== undefined) outcomes?.record(entry, result);
      this.bytes += entry.payload.length;
      reportProgress();
    }
    outcomes?.write();
    const next = toLogIndex(this.#state.position.index + 1);
    return next === this.#thrownAt ? this.#state : next;
  }
}
