import type { JsonValue, NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { FailoverEvent } from "../failover-log.ts";
import type { Health } from "../health-types.ts";
import type { LatencyMinute } from "../mode/latency-history.ts";
import type { RoundSummary } from "../verification/verification.ts";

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
