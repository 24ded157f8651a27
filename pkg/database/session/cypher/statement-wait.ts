import type { Clock } from "../../../runtime/index.ts";
import type { GraphSnapshots } from "../../../storage/index.ts";
import { CypherError } from "../../cypher/index.ts";
import { indexName, schemaRules } from "./schema-rules.ts";

/** How often a statement that waits checks again, in milliseconds. */
const POLL_MS = 100;

/** The waits of one statement, during which its thread is free for others. */
export class StatementWait {
  readonly #snapshots: GraphSnapshots;
  readonly #clock: Clock;
  readonly #startedMs: number;
  /** How long the statement may be suspended at its current pause; 0 if it is not waiting. */
  waitMs = 0;

  constructor(snapshots: GraphSnapshots, clock: Clock) {
    this.#snapshots = snapshots;
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  *sleep(ms: number): Iterable<null> {
    const endMs = this.#clock.monotonicMs() + ms;
    for (let leftMs = ms; leftMs > 0; leftMs = endMs - this.#clock.monotonicMs()) {
      this.waitMs = Math.min(Math.ceil(leftMs), POLL_MS);
      yield null;
    }
    this.waitMs = 0;
  }

  /** See `QueryContext.isFilling`. The statement's own snapshot would never show the progress. */
  isFilling(index: string | undefined, secondsMax: number): boolean {
    const snapshot = this.#snapshots.open();
    try {
      if (index !== undefined && !schemaRules(snapshot.source).some(({ name }) => name === index)) {
        const message = `No such index '${index}': SHOW INDEXES lists the committed indexes`;
        throw new CypherError("ProcedureError", "IndexNotFound", message, { phase: "runtime" });
      }
      const filling = snapshot.source.filling().map(({ label, property = "", name }) => {
        return name ?? indexName(label, property);
      });
      const isWaiting = index === undefined ? filling.length > 0 : filling.includes(index);
      this.waitMs = isWaiting ? POLL_MS : 0;
    } finally {
      snapshot.close();
    }
    const waitedMs = this.#clock.monotonicMs() - this.#startedMs;
    if (this.waitMs === 0 || waitedMs < secondsMax * 1_000) return this.waitMs > 0;
    const message = `Indexes are still being filled after ${secondsMax} s: SHOW INDEXES says how far they are`;
    throw new CypherError("ProcedureError", "ProcedureCallFailed", message, { phase: "runtime" });
  }
}
