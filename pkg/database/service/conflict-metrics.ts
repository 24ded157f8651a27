import type { Metrics } from "../../runtime/index.ts";
import type { ConflictReads } from "../../storage/index.ts";

/** Counts the conflicts between regions that this node has detected since startup. */
export class ConflictMetrics {
  readonly #storage: Pick<ConflictReads, "conflictNews">;
  readonly #total;
  #counted = 0;

  constructor(storage: Pick<ConflictReads, "conflictNews">, metrics: Metrics) {
    this.#storage = storage;
    this.#total = metrics.counter(
      "nornicdb_conflicts_total",
      "Conflicts between regions detected since this node started",
      ["strategy"],
    );
  }

  /** Call before each scrape. */
  async count(): Promise<void> {
    const { total, strategy } = await this.#storage.conflictNews(this.#counted);
    if (strategy === undefined) return;
    this.#total.add(total - this.#counted, { strategy });
    this.#counted = total;
  }
}
