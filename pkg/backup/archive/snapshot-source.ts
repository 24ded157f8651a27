import type { SnapshotReader } from "../../replication/ports/index.ts";
import { describeFailure } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import type { Point } from "../names.ts";
import type { TimelineDeps } from "./timeline-writer.ts";

/** Takes the node's snapshots. A failed one is not repeated at once, because each copies the state. */
export class SnapshotSource {
  readonly #deps: Pick<TimelineDeps, "source" | "clock">;
  #failure: { readonly reason: string; readonly retryAtMs: number } | undefined;

  constructor(deps: Pick<TimelineDeps, "source" | "clock">) {
    this.#deps = deps;
  }

  /** The last failure, until the next attempt is due. */
  get backoff(): string | undefined {
    const failure = this.#failure;
    return failure && this.#deps.clock.monotonicMs() < failure.retryAtMs
      ? failure.reason
      : undefined;
  }

  async use<T>(
    upload: (reader: SnapshotReader, at: Point) => Promise<T>,
    backoffMsMin = 0,
  ): Promise<T> {
    const { source, clock } = this.#deps;
    const beganMs = clock.monotonicMs();
    let copyMs: number | undefined;
    try {
      const reader = await source.snapshot();
      copyMs = clock.monotonicMs() - beganMs;
      try {
        const { ledUntilMs } = await source.status();
        return await upload(reader, { ...reader.position, timeMs: ledUntilMs });
      } finally {
        await reader.close();
      }
    } catch (error) {
      const nowMs = clock.monotonicMs();
      const backoffMs = BACKUP_LIMITS.backoffFactor * (copyMs ?? nowMs - beganMs);
      const retryAtMs = nowMs + Math.max(backoffMsMin, backoffMs);
      this.#failure = { reason: describeFailure(error), retryAtMs };
      throw error;
    }
  }
}
