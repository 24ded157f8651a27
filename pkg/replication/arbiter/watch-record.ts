import { messageOf } from "../../base/message-of.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";
import type { LeaseRecord } from "../ports/index.ts";
import { sameRecord } from "./lease.ts";

export interface RecordSource {
  read(): Promise<LeaseRecord>;
  /**
   * Resolves when the lease record may differ from `known`; wake-ups may be spurious or late.
   * Rejects if the arbiter cannot be watched now.
   */
  untilChange(known: LeaseRecord, stop: AbortSignal): Promise<void>;
  readonly onRead?: ((error?: string) => void) | undefined;
  readonly timers: Timers;
  /** Delay before retrying after a failure. */
  readonly retryMs: number;
}

/** Reports the current lease record, then each observed change, until stopped. */
export class RecordWatch {
  readonly #source: RecordSource;
  readonly #onChange: (record: LeaseRecord) => void;
  readonly #stop = new AbortController();
  #lastReported: LeaseRecord | undefined;
  #cancelPause: Cancel = () => {};

  constructor(source: RecordSource, onChange: (record: LeaseRecord) => void) {
    this.#source = source;
    this.#onChange = onChange;
    void this.#poll();
  }

  stop(): void {
    this.#stop.abort();
    this.#cancelPause();
  }

  async #poll(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      let record: LeaseRecord | undefined;
      try {
        record = await this.#source.read();
        if (signal.aborted) return;
        this.#source.onRead?.();
        this.#report(record);
        await this.#source.untilChange(record, signal);
      } catch (error) {
        if (signal.aborted) return;
        // An arbiter that refuses only the watch still grants leases.
        if (record === undefined) this.#source.onRead?.(messageOf(error));
        this.#cancelPause = this.#source.timers.after(this.#source.retryMs, () => {
          void this.#poll();
        });
        return;
      }
    }
  }

  #report(record: LeaseRecord): void {
    if (this.#lastReported !== undefined && sameRecord(this.#lastReported, record)) return;
    this.#lastReported = record;
    this.#onChange(record);
  }
}
