import type { NodeId } from "../../../base/index.ts";
import type { Logger } from "../../../runtime/index.ts";
import { ReplicationError } from "../../errors.ts";
import type { AdminCommand, SettleAdminCommand } from "../../mode/mode.ts";
import { findVoter, isJoint, type Membership } from "../core/membership.ts";

export interface LearnerSettingDeps {
  readonly self: NodeId;
  readonly logger: Logger;
  membership(): Membership;
  /** Sends an admin command to the leader. */
  sendCommand(command: AdminCommand, settle: SettleAdminCommand): void;
}

const RETRY_MS = 1_000;

/**
 * RB-16: enforces the setting that makes this node a learner. Voting rights come only from the
 * configuration in the log, so the node asks the leader to demote it, and keeps voting until that
 * change is committed.
 */
export class LearnerSetting {
  readonly #deps: LearnerSettingDeps;
  #nextMs = Number.NEGATIVE_INFINITY;
  #lastRefusal: string | undefined;

  constructor(deps: LearnerSettingDeps) {
    this.#deps = deps;
  }

  /**
   * Asks the leader to demote this node if it is still a voter and an attempt is due. Call only
   * while a leader is known.
   */
  tick(nowMs: number): void {
    const { self, sendCommand } = this.#deps;
    const membership = this.#deps.membership();
    if (nowMs < this.#nextMs || isJoint(membership) || !findVoter(membership, self)) return;
    this.#nextMs = Number.POSITIVE_INFINITY;
    sendCommand({ action: "demote member", args: { node_id: self } }, (outcome) => {
      this.#nextMs = nowMs + RETRY_MS;
      this.#report(outcome instanceof ReplicationError ? outcome.message : undefined);
    });
  }

  #report(refusal: string | undefined): void {
    const { logger } = this.#deps;
    if (refusal === undefined) {
      const text = "[raft] Gave up the vote because NORNICDB_CLUSTER_RAFT_LEARNER is set";
      logger.log("warn", "learner_demoted", text);
    } else if (refusal !== this.#lastRefusal) {
      const text =
        "[raft] NORNICDB_CLUSTER_RAFT_LEARNER is set, but this node still votes; retrying";
      logger.log("warn", "learner_still_votes", text, { reason: refusal });
    }
    this.#lastRefusal = refusal;
  }
}
