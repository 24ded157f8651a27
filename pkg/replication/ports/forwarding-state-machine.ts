import type { Awaitable, Position } from "../../base/index.js";
import type { ComparableContent } from "./content.js";
import type { Entry } from "./entry.js";
import type { FormatInfo } from "./format-level.js";
import type { RegionLog } from "./regions.js";
import type { ApplyResult, Digest, SnapshotReader, StateMachine } from "./state-machine.js";

/**
 * Base class for state machine decorators. It forwards calls to the wrapped state machine through
 * `invoke`, which subclasses implement. Optional properties that the wrapped one lacks stay
 * undefined, because replication enables features according to their presence.
 */
export abstract class ForwardingStateMachine implements StateMachine {
  readonly applyAheadMax: number;
  readonly content: ComparableContent | undefined;
  readonly regions: RegionLog | undefined;
  protected readonly inner: StateMachine;

  constructor(inner: StateMachine) {
    this.inner = inner;
    this.applyAheadMax = inner.applyAheadMax ?? 1;
    this.content = inner.content;
    this.regions = inner.regions;
  }

  protected abstract invoke<T>(method: keyof StateMachine, call: () => Awaitable<T>): Awaitable<T>;

  abstract applyBatch(
    entries: readonly Entry[],
    reportProgress?: () => void,
  ): Awaitable<readonly ApplyResult[]>;

  get lost(): string | undefined {
    return this.inner.lost;
  }

  format(): Awaitable<FormatInfo | undefined> {
    return this.invoke("format", () => this.inner.format?.());
  }

  getWALPosition(): Awaitable<Position> {
    return this.invoke("getWALPosition", () => this.inner.getWALPosition());
  }

  durablePosition(): Awaitable<Position> {
    return this.invoke("durablePosition", () => this.inner.durablePosition());
  }

  flush(): Awaitable<Position> {
    return this.invoke("flush", () => this.inner.flush());
  }

  reusableBytes(): Awaitable<number> {
    return this.invoke("reusableBytes", () => this.inner.reusableBytes?.() ?? 0);
  }

  digest(): Awaitable<Digest> {
    return this.invoke("digest", () => this.inner.digest());
  }

  async snapshot(): Promise<SnapshotReader> {
    return this.invoke("snapshot", () => this.inner.snapshot());
  }

  async restore(chunks: AsyncIterable<Uint8Array>, expected?: Position): Promise<Position> {
    return this.invoke("restore", () => this.inner.restore(chunks, expected));
  }

  close(): Awaitable<void> {
    return this.invoke("close", () => this.inner.close());
  }
}
