import type { JsonValue, NodeId } from "../base/index.js";
import type { PaceMinute } from "./driver/pace.js";
import { ReplicationError } from "./errors.js";
import type { FailoverEvent } from "./failover-log.js";
import type { Health } from "./replicator.js";

/** The admin action that requests one node's diagnostics. */
export const ACCOUNT = "account";
/** The admin action that requests the diagnostics of all members. */
export const ACCOUNTS = "accounts";

/** A node's self-report for troubleshooting. */
export interface Account {
  /**
   * Wall clock time of the report in milliseconds, for detecting clock skew. Omitted when
   * standalone.
   */
  readonly at?: number;
  readonly health: Health;
  /** Role changes, including those before the last restart, oldest first. */
  readonly failovers: readonly FailoverEvent[];
  readonly pace: readonly PaceMinute[];
}

export interface AccountAnswer {
  readonly node: NodeId;
  readonly answer: JsonValue | ReplicationError;
}

/** An older version responds, but rejects the action as unknown. */
function withoutAccount({ code, message }: ReplicationError) {
  return code === "CONFLICT" || code === "INVALID" ? { older: true } : { silent: message };
}

/** Maps each node id to its diagnostics, or to the reason why they are unavailable. */
export function toAccounts(own: NodeId, account: Account, others: readonly AccountAnswer[]) {
  const told = others.map(({ node, answer }) => [
    node,
    answer instanceof ReplicationError ? withoutAccount(answer) : answer,
  ]);
  return Object.fromEntries([[own, account], ...told]) as JsonValue;
}
