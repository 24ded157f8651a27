import { type LogIndex, toLogIndex } from "../base/index.ts";
import type { Entry } from "../replication/ports/index.ts";
import type { ReplayRange, ReplayResult } from "../replication/ports/state-machine.ts";
import type { AnyDefinition } from "./application-state.ts";
import { runAtOnce } from "./capture/steps.ts";
import type { InitialState } from "./initial-state.ts";
import { MachineState } from "./machine-state.ts";
import type { SnapshotStore } from "./snapshot-store.ts";

export interface CheckReplayDeps<State extends object> {
  readonly definition: AnyDefinition<State>;
  readonly initial: InitialState<State>;
  readonly store: SnapshotStore;
  /** The index of the snapshot from which this process has executed the log. */
  readonly loadedIndex: number;
}

/** VF-25: a second state, built from a verified snapshot and the log, with which a replica checks its own. */
export class CheckReplay<State extends object> {
  readonly upTo: LogIndex;
  readonly #state: MachineState<State>;
  readonly #isConclusive: boolean;

  private constructor(state: MachineState<State>, upTo: LogIndex, isConclusive: boolean) {
    this.#state = state;
    this.upTo = upTo;
    this.#isConclusive = isConclusive;
  }

  /** @returns undefined if the log does not reach back to a verified state */
  static async begin<State extends object>(
    { definition, initial, store, loadedIndex }: CheckReplayDeps<State>,
    { firstIndex, verifiedIndex, upTo }: ReplayRange,
  ): Promise<CheckReplay<State> | undefined> {
    // A snapshot at the verified index itself may have been taken after the comparison.
    const image = await store.loadBetween(firstIndex - 1, Math.min(verifiedIndex, upTo) - 1);
    if (image === undefined && firstIndex > 1) return undefined;
    const state = new MachineState(definition, image ?? initial);
    return new CheckReplay(state, upTo, state.position.index >= loadedIndex);
  }

  /** @returns undefined if a command throws, which it did not do on the replica's own state */
  advance(entries: readonly Entry[], reportProgress: () => void): ReplayResult {
    const state = this.#state;
    try {
      for (const entry of entries) state.apply(entry, reportProgress);
      if (state.position.index < this.upTo) return toLogIndex(state.position.index + 1);
      return { shards: runAtOnce(state.digest()).shards, isConclusive: this.#isConclusive };
    } catch {
      return undefined;
    }
  }
}
