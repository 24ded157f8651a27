import type { LogIndex, NodeId } from "../../base/index.ts";

/**
 * Retains the log after a snapshot while its receiver catches up. If those entries were compacted
 * at once, the receiver would need another snapshot, and under load this would repeat forever.
 */
export class CatchUpRetention {
  readonly #ticks: number;
  readonly #nodes = new Map<NodeId, { readonly after: LogIndex; ticksLeft: number }>();

  /** @param ticks - the retention time, in calls of `tick` */
  constructor(ticks: number) {
    this.#ticks = ticks;
  }

  /** Starts retention for a node that has installed a snapshot at index `after`. */
  begin(node: NodeId, after: LogIndex): void {
    this.#nodes.set(node, { after, ticksLeft: this.#ticks });
  }

  tick(): void {
    for (const [node, held] of this.#nodes) {
      held.ticksLeft -= 1;
      if (held.ticksLeft <= 0) this.#nodes.delete(node);
    }
  }

  /** The snapshot index of each node that is catching up. Later log entries must be retained. */
  needed(): readonly LogIndex[] {
    return [...this.#nodes.values()].map(({ after }) => after);
  }
}
