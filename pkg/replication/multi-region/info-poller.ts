import type { LogIndex } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { RegionInfo, RegionLog } from "../ports/index.ts";

export interface RegionInfoPollerDeps {
  readonly log: Pick<RegionLog, "facts">;
  readonly clock: Clock;
  applied(): LogIndex;
  /** Minimum interval between polls; 0 while a write waits for the next poll. */
  pauseMs(): number;
  /** Receives the polled region metadata, which reflects all log entries up to at least `index`. */
  seen(info: RegionInfo | undefined, index: LogIndex): void;
  failed(error: unknown): void;
}

/**
 * MR-45: polls the state machine for the region's replication metadata, such as its version vector,
 * after log entries are applied. Only one poll runs at a time.
 */
export class RegionInfoPoller {
  readonly #deps: RegionInfoPollerDeps;
  #inFlight = false;
  /** The applied index at the last poll; null forces another poll. */
  #polledIndex: LogIndex | null = null;
  #polledMs = Number.NEGATIVE_INFINITY;
  #closed = false;
  /** Callers of `refresh` that wait for the next poll to start. */
  readonly #waiting: (() => void)[] = [];

  constructor(deps: RegionInfoPollerDeps) {
    this.#deps = deps;
  }

  /** Starts a poll if one is due. Called after every step of the Raft core. */
  poll(): void {
    const { applied, clock, pauseMs } = this.#deps;
    if (this.#inFlight || this.#closed || applied() === this.#polledIndex) return;
    if (clock.monotonicMs() - this.#polledMs < pauseMs()) return;
    const polled = this.#fetch(applied());
    for (const resolve of this.#waiting.splice(0)) void polled.finally(resolve);
  }

  /** Forces the next poll even if nothing was applied. */
  invalidate(): void {
    this.#polledIndex = null;
  }

  /** Polls without the usual pause. Resolves when a poll that started after this call has ended. */
  async refresh(): Promise<void> {
    if (this.#closed) return;
    this.invalidate();
    this.#polledMs = Number.NEGATIVE_INFINITY;
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve);
      this.poll();
    });
  }

  close(): void {
    this.#closed = true;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async #fetch(index: LogIndex): Promise<void> {
    this.#inFlight = true;
    this.#polledIndex = index;
    this.#polledMs = this.#deps.clock.monotonicMs();
    let info: RegionInfo | undefined;
    try {
      info = await this.#deps.log.facts();
    } catch (error) {
      this.#inFlight = false;
      this.#polledIndex = null;
      if (!this.#closed) this.#deps.failed(error);
      return;
    }
    this.#inFlight = false;
    if (!this.#closed) this.#deps.seen(info, index);
  }
}
