import type { AcknowledgedWrite } from "./clients.ts";

interface EpochWrites {
  /** Request ids by log index. */
  readonly writes: Map<number, string>;
  firstAckMs: number;
  lastSentMs: number;
}

/** Records acknowledged writes by epoch, to detect split brain and lost writes. */
export class Acknowledgements {
  readonly #epochs = new Map<number, EpochWrites>();
  readonly #lastMs = new Map<string, number>();
  #writes: AcknowledgedWrite[] = [];
  readonly #collisions: string[] = [];

  /** Replayed writes are not recorded: an earlier attempt logged them, possibly on another node. */
  add(write: AcknowledgedWrite): void {
    this.#lastMs.set(write.node, write.atMs);
    if (write.replayed) return;
    this.#writes.push(write);
    const { term, index, requestId, sentMs, atMs } = write;
    const record = this.#epochs.get(term);
    if (record === undefined) {
      const writes = new Map([[index, requestId]]);
      this.#epochs.set(term, { writes, firstAckMs: atMs, lastSentMs: sentMs });
      return;
    }
    const before = record.writes.get(index) ?? requestId;
    if (before !== requestId) this.#collisions.push(`${before} and ${requestId} in epoch ${term}`);
    record.writes.set(index, requestId);
    record.lastSentMs = Math.max(record.lastSentMs, sentMs);
  }

  /** The writes of earlier epochs that were truncated when `epoch` began at `firstIndex`. */
  lostTo(epoch: number, firstIndex: number): readonly AcknowledgedWrite[] {
    return this.#writes.filter(({ term, index }) => term < epoch && index >= firstIndex);
  }

  get epochs(): number {
    return this.#epochs.size;
  }

  /** The nodes that acknowledged a write after this time. */
  since(momentMs: number): readonly string[] {
    const acknowledging = [...this.#lastMs].filter(([, atMs]) => atMs > momentMs);
    return acknowledging.map(([node]) => node).sort();
  }

  /** Drops the writes of earlier epochs from later `lostTo` checks. */
  settle(epoch: number): void {
    this.#writes = this.#writes.filter(({ term }) => term >= epoch);
  }

  /**
   * Reports split brain: two writes at one index of one epoch, or a write that an epoch
   * acknowledged although it was sent after a later epoch had begun.
   */
  problems(): readonly string[] {
    const found = this.#collisions.map((writes) => `same log index: ${writes}`);
    let later: readonly [epoch: number, reign: EpochWrites] | undefined;
    for (const [epoch, record] of [...this.#epochs].sort(([a], [b]) => b - a)) {
      if (later !== undefined && record.lastSentMs > later[1].firstAckMs) {
        found.push(
          `epoch ${epoch} acknowledged a write that was sent after epoch ${later[0]} had begun`,
        );
      }
      later = [epoch, record];
    }
    return found;
  }
}
