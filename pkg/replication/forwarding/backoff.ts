import type { NodeId } from "../../base/index.ts";

/** Maximum pause before requests are sent again to a leader that has refused them. */
const BACKOFF_MS_MAX = 200;
/** The pause is this share of the time for which it has refused, so a handover stays short. */
const BACKOFF_SHARE = 1 / 4;

/** A leader that does not serve yet would otherwise be sent every waiting request on every tick. */
export class Backoff {
  /** The leader that has refused. The owner clears it when a request succeeds. */
  leader: NodeId | undefined;
  #sinceMs = 0;
  #untilMs = 0;

  /** @returns whether a retry is due; if so, the next pause begins */
  take(leader: NodeId, nowMs: number): boolean {
    if (this.leader !== leader) this.#sinceMs = nowMs;
    else if (nowMs < this.#untilMs) return false;
    this.leader = leader;
    this.#untilMs = nowMs + Math.min(BACKOFF_SHARE * (nowMs - this.#sinceMs), BACKOFF_MS_MAX);
    return true;
  }
}
