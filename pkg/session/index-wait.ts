import { CypherError } from "../cypher/index.js";
import type { Clock } from "../runtime/index.js";
import type { GraphSnapshots } from "../storage/index.js";
import { indexName } from "./schema-rules.js";

/** A statement that waits until indexes have all nodes: its own snapshot would never tell. */
export class IndexWait {
  readonly #snapshots: GraphSnapshots;
  readonly #clock: Clock;
  readonly #startedMs: number;
  /** Its next look may come later. */
  isWaiting = false;

  constructor(snapshots: GraphSnapshots, clock: Clock) {
    this.#snapshots = snapshots;
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  /** See `QueryContext.isFilling`. */
  isFilling(index: string | undefined, secondsMax: number): boolean {
    const snapshot = this.#snapshots.open();
    try {
      const filling = snapshot.source.filling().map(({ label, property = "", name }) => {
        return name ?? indexName(label, property);
      });
      this.isWaiting = index === undefined ? filling.length > 0 : filling.includes(index);
    } finally {
      snapshot.close();
    }
    const waitedMs = this.#clock.monotonicMs() - this.#startedMs;
    if (!this.isWaiting || waitedMs < secondsMax * 1_000) return this.isWaiting;
    const message = `Indexes are still being filled after ${secondsMax} s: SHOW INDEXES says how far they are`;
    throw new CypherError("ProcedureError", "ProcedureCallFailed", message, { phase: "runtime" });
  }
}
