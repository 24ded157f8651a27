import {
  STREAM_RULES,
  type StreamRules,
} from "../../../pkg/replication/multi-region/core/index.ts";
import { RULES, type Rules } from "../../../pkg/replication/raft/index.ts";
import { REGION_RULES, type RegionRules } from "../../../pkg/storage/crdt/merge/rules.ts";

/**
 * The decisions in the glue between the region core, Raft and the clients, so that tests can mutate
 * them.
 */
export interface BindingRules {
  /** The region core leads only while the Raft node does. */
  leads(raftLeads: boolean, led: boolean): boolean;
  /** The receiver's position is the one it reports, not the one that was sent to it. */
  position(said: number, sent: number): number;
  /** A proposal's outcome is reported once it is applied. */
  reports: "applied" | "proposed";
  /** A retry keeps its request id. */
  retryId(id: string, attempt: number): string;
  /** The version vector comes from the replicated state, not from the leader's memory. */
  contains: "state" | "leader";
  /** If true, a remote change wrongly causes a local write. */
  echoes: boolean;
  /** A wait with an unknown outcome is not acknowledged. */
  isReached(reached: boolean): boolean;
}

export interface SimRules {
  readonly raft: Rules;
  readonly machine: RegionRules;
  readonly stream: StreamRules;
  readonly binding: BindingRules;
}

export const SIM_RULES: SimRules = {
  raft: RULES,
  machine: REGION_RULES,
  stream: STREAM_RULES,
  binding: {
    leads: (raftLeads) => raftLeads,
    position: (said) => said,
    reports: "applied",
    retryId: (id) => id,
    contains: "state",
    echoes: false,
    isReached: (reached) => reached,
  },
};
