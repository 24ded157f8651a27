import type { JsonValue, NodeId } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import type { FailoverEvent } from "../failover-log.js";
import type { Health } from "../health-types.js";
import type { LatencyMinute } from "../mode/latency-history.js";
import type { RoundSummary } from "../verification/verification.js";

/** The topic on which a node asks its own client for the problems of its secret and configuration files. */
export const FILE_PROBLEMS_TOPIC = "file problems";

/** A node's self-report for troubleshooting. */
export interface NodeDiagnostics {
  /**
   * Wall clock time of the report in milliseconds, for detecting clock skew. Omitted when
   * standalone.
   */
  readonly at?: number;
  readonly health: Health;
  /** Role changes, including those before the last restart, oldest first. */
  readonly failovers: readonly FailoverEvent[];
  readonly pace: readonly LatencyMinute[];
  /** The last verification round that this node ran as leader. */
  readonly verification?: RoundSummary;
}

export interface DiagnosticsResponse {
  readonly node: NodeId;
  readonly response: JsonValue | ReplicationError;
}

/** Maps each node id to its diagnostics, or to the reason why they are unavailable. */
export function toClusterDiagnostics(
  own: NodeId,
  diagnostics: NodeDiagnostics,
  others: readonly DiagnosticsResponse[],
) {
  const reported = others.map(({ node, response }) => [
    node,
    response instanceof ReplicationError ? { silent: response.message } : response,
  ]);
  return Object.fromEntries([[own, diagnostics], ...reported]) as JsonValue;
}
