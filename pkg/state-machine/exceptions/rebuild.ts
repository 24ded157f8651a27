import { type LogIndex, toLogIndex } from "../../base/index.ts";
import type { OutcomeLog } from "../../replication/outcomes/outcome-log.ts";
import type { Entry } from "../../replication/ports/index.ts";
import type { AnyDefinition, ApplicationState } from "../application-state.ts";
import { hashIfPossible, type InitialState } from "../initial-state.ts";
import { MachineState } from "../machine-state.ts";
import { totalBytes } from "../snapshot-codec.ts";
import type { SnapshotStore } from "../snapshot-store.ts";
import { contractError } from "../user-error.ts";

interface RebuildDeps {
  readonly store: SnapshotStore;
  readonly outcomes?: OutcomeLog | undefined;
}

/** SM-30: the error after a replay has changed a state other than its own. */
export function sharedObjectError(occasion: string): Error {
  return contractError(
    `state cannot be rebuilt ${occasion}, because commands change an object that also exists outside it, such as a module constant; put a copy of it into the state`,
  );
}

/** Builds the state before a command that threw, from the newest snapshot and the log. */
export class Rebuild<State extends object> {
  /** Resolved when the rebuild has ended, whether or not it succeeded. */
  readonly ended: PromiseWithResolvers<void> = Promise.withResolvers<void>();
  /** The size of what has been read. */
  bytes = 0;
  readonly #definition: AnyDefinition<State>;
  readonly #initial: InitialState<State>;
  readonly #deps: RebuildDeps;
  readonly #thrownAt: LogIndex;
  readonly #discarded: ApplicationState<State> | undefined;
  /** The hash of the discarded state before the first entry was replayed. */
  #discardedHash: number | undefined;
  #state: MachineState<State> | undefined;

  constructor(
    definition: AnyDefinition<State>,
    initial: InitialState<State>,
    deps: RebuildDeps,
    thrownAt: LogIndex,
    discarded: ApplicationState<State> | undefined,
  ) {
    this.#discarded = discarded;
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
    if (entries.length > 0) this.#discardedHash ??= this.#hashDiscarded();
    for (const entry of entries) {
      const result = this.#state.apply(entry, reportProgress);
      if (result !== undefined) outcomes?.record(entry, result);
      this.bytes += entry.payload.length;
      reportProgress();
    }
    outcomes?.write();
    const next = toLogIndex(this.#state.position.index + 1);
    if (next !== this.#thrownAt) return next;
    if (this.#discardedHash === undefined || Object.is(this.#discardedHash, this.#hashDiscarded()))
      return this.#state;
    throw sharedObjectError("after an exception");
  }

  /** SM-30: a replay that changes the discarded state has applied commands twice to a shared object. */
  #hashDiscarded(): number | undefined {
    this.#discarded?.invalidateHash();
    return this.#discarded && hashIfPossible(this.#discarded);
  }
}
