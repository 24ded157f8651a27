import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import { systemClock } from "../../../runtime/node/time.ts";
import type { FileRecord } from "./record.ts";

/** Longer than the kernel keeps a written page only in memory. */
const WRITEBACK_MS = 120_000;
const STATE = "boot";

/** FS-3: after a restart of the machine, or the loss of a volume, a file may differ because its content never reached the disk. */
export class PowerLoss {
  readonly #record: FileRecord;
  readonly #bootId = bootId();
  /** A change before this time may be damage. */
  #trustedSinceMs = 0;
  /** A file that was changed after this time may have lost its content, and kept its stamp. */
  #doubtedSinceMs = Number.POSITIVE_INFINITY;
  #isSettled = false;
  /** The boot in which the files were last compared with the log. */
  readonly #comparedIn: string;

  /** @param aliveMs - a time at which the last node was still running */
  constructor(record: FileRecord, aliveMs: number) {
    this.#record = record;
    const last: { id?: string; stoppedMs?: number } = JSON.parse(record.state(STATE) ?? "{}");
    this.#comparedIn = last.id ?? this.#bootId;
    // The volume may have been lost with the node, and mounted again.
    if (last.id !== undefined && last.stoppedMs === undefined)
      this.#doubtedSinceMs = aliveMs - WRITEBACK_MS;
    if (this.#comparedIn === this.#bootId) return;
    // The time of this boot proves nothing: the volume may come from another machine.
    this.#trustedSinceMs = last.stoppedMs ?? Number.POSITIVE_INFINITY;
    this.#doubtedSinceMs = (last.stoppedMs ?? 0) - WRITEBACK_MS;
  }

  get isSameBoot(): boolean {
    return this.#isSettled || this.#comparedIn === this.#bootId;
  }

  trustsChange(ctimeMs: number): boolean {
    return ctimeMs > this.#trustedSinceMs;
  }

  trustsStamp(ctimeMs: number): boolean {
    return ctimeMs < this.#doubtedSinceMs;
  }

  /** Call before a file is written: the last clean stop does not vouch for that write. */
  forgetStop(): void {
    if (!this.#isSettled) this.#record.setState(STATE, JSON.stringify({ id: this.#comparedIn }));
  }

  /** Call when every file has been compared with the log. */
  settle(): void {
    this.#trustedSinceMs = 0;
    this.#doubtedSinceMs = Number.POSITIVE_INFINITY;
    this.#isSettled = true;
    this.#record.setState(STATE, JSON.stringify({ id: this.#bootId }));
  }

  recordStop(): void {
    if (!this.#isSettled) return;
    this.#record.setState(
      STATE,
      JSON.stringify({ id: this.#bootId, stoppedMs: systemClock.wallMs() }),
    );
  }
}

function bootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
  } catch {
    return String(Math.round((systemClock.wallMs() - uptime() * 1_000) / 60_000));
  }
}
