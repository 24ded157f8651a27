import type { Replicator, ReplicatorEvent } from "../../replication/index.ts";

/** An event of this node, numbered from 1 since startup. */
export interface HistoryEntry {
  readonly sequence: number;
  readonly event: ReplicatorEvent;
}

/** A bounded buffer of the most recent events. */
export class History {
  readonly #entriesMax: number;
  readonly #entries: HistoryEntry[] = [];
  #sequence = 0;

  constructor(entriesMax: number) {
    this.#entriesMax = entriesMax;
  }

  /** @returns a function that stops recording */
  record(replicator: Replicator): () => void {
    return replicator.onEvent((event) => {
      this.#sequence += 1;
      this.#entries.push({ sequence: this.#sequence, event });
      if (this.#entries.length > this.#entriesMax) this.#entries.shift();
    });
  }

  entries(): readonly HistoryEntry[] {
    return this.#entries.slice();
  }
}
