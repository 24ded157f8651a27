import { deflateRawSync } from "node:zlib";
import { COMMAND_DATA_BYTES_MAX } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { hasAttachment, joinSteps, WINDOW_BYTES } from "../format/execution.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { Packed } from "../values.ts";

/** Covers the error of compressing in segments, so that a transaction which fits is never refused. */
const TOLERANCE_BYTES = 32 * 1024;

const LIMITS = {
  text: { bytes: SQLITE_LIMITS.transcriptCharsMax, measure: "before compression" },
  entry: { bytes: COMMAND_DATA_BYTES_MAX, measure: "in the log, after compression" },
};

/**
 * Predicts whether the steps of a transaction fit in its log entry. It compresses nothing until their
 * plain size exceeds an entry.
 */
export class TranscriptSize {
  #deflatedBytes = 0;
  /** The steps that `#deflatedBytes` does not cover, and the end of those that it does. */
  #pending: Packed[] = [];
  #pendingBytes = 0;
  #window: Buffer = Buffer.alloc(0);
  #hasAttachment = false;

  add(step: Packed): void {
    this.#hasAttachment ||= hasAttachment(step);
    this.#pending.push(step);
    this.#pendingBytes += Buffer.byteLength(step);
  }

  /** @throws ReplicationError `TOO_LARGE` if the commit is certain to fail with this further step */
  check(step: Packed): void {
    const bytes = Buffer.byteLength(step);
    const mayExceed = (): boolean =>
      this.#deflatedBytes + this.#pendingBytes + bytes > COMMAND_DATA_BYTES_MAX;
    if (!mayExceed()) return;
    // Shorter runs of steps would compress worse than they do in the entry.
    if (this.#pendingBytes >= WINDOW_BYTES) this.#deflatePending();
    const isLarge = bytes >= WINDOW_BYTES && mayExceed();
    const total =
      this.#deflatedBytes + (isLarge ? this.#deflate(this.#encode([...this.#pending, step])) : 0);
    if (total > COMMAND_DATA_BYTES_MAX + TOLERANCE_BYTES)
      throw transactionTooLarge("statement", "entry", total);
  }

  #deflatePending(): void {
    const bytes = this.#encode(this.#pending);
    this.#deflatedBytes += this.#deflate(bytes);
    this.#window = Buffer.from(bytes.subarray(-WINDOW_BYTES));
    this.#pending = [];
    this.#pendingBytes = 0;
  }

  #deflate(bytes: Buffer): number {
    return deflateRawSync(bytes, { level: 1, dictionary: this.#window }).length;
  }

  #encode(steps: readonly Packed[]): Buffer {
    const isJson = !this.#hasAttachment && !steps.some(hasAttachment);
    return isJson ? Buffer.from(JSON.stringify(steps)) : Buffer.concat(joinSteps(steps));
  }
}

export function transactionTooLarge(
  refused: "statement" | "commit",
  limit: keyof typeof LIMITS,
  bytes: number,
): ReplicationError {
  const { bytes: limitBytes, measure } = LIMITS[limit];
  const outcome =
    refused === "statement"
      ? "the statement was not run, because the statements and parameters of its transaction would take"
      : "the transaction was rolled back, because its statements, parameters and result take";
  // Rounded up, so that the size never reads as equal to the limit.
  const mib = Math.ceil((bytes / 2 ** 20) * 100) / 100;
  return new ReplicationError(
    "TOO_LARGE",
    `${outcome} ${mib} MiB ${measure}, and the limit is ${limitBytes / 2 ** 20} MiB: split it into several transactions`,
  );
}
