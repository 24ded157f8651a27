import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import { systemClock } from "../runtime/node/time.js";
import type { FileRecord } from "./record.js";

/** Longer than the kernel keeps a written page only in memory. */
const WRITEBACK_MS = 120_000;
const STATE = "boot";

/** FS-3: after a restart of the machine, a file may differ because its content never reached the disk. */
export class PowerLoss {
  readonly #record: FileRecord;
  readonly #bootId = bootId();
  /** A change before this time may be damage. */
  #trustedSinceMs = 0;
  /** A file that was changed after this time may have lost its content, and kept its stamp. */
  #doubtedSinceMs = Number.POSITIVE_INFINITY;
  #isSettled = false;

  constructor(record: FileRecord) {
    this.#record = record;
    const last: { id?: string; stoppedMs?: number } = JSON.parse(record.state(STATE) ?? "{}");
    if (last.id === undefined || last.id === this.#bootId) return;
    this.#trustedSinceMs = last.stoppedMs ?? bootTimeMs();
    this.#doubtedSinceMs = (last.stoppedMs ?? 0) - WRITEBACK_MS;
  }

  trustsChange(ctimeMs: number): boolean {
    return ctimeMs > this.#trustedSinceMs;
  }

  trustsStamp(ctimeMs: number): boolean {
    return ctimeMs < this.#doubtedSinceMs;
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

function bootTimeMs(): number {
  return systemClock.wallMs() - uptime() * 1_000;
}

function bootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
  } catch {
    return String(Math.round(bootTimeMs() / 60_000));
  }
}
