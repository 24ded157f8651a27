import type { RegionId } from "../../base/index.ts";
import type { HistoryOperation, MergeOperation } from "../ports/index.ts";
import type { RegionProposal, Vector } from "./core/index.ts";

/**
 * The multi-region settings, as stored in a region's Raft log. All nodes and regions must be
 * configured consistently.
 */
export interface RegionSettings {
  readonly self: RegionId;
  /** The names of all other regions, sorted. */
  readonly others: readonly RegionId[];
  readonly strategy: "last_write_wins" | "first_write_wins" | "manual" | "resolver";
  /** How far another region's clock may be ahead of the local one, in milliseconds. */
  readonly driftMsMax: number;
}

/** The internal commands that a region's leader appends to its Raft log. */
export type RegionOperation =
  | RegionProposal
  | HistoryOperation
  | MergeOperation
  | { readonly op: "settle"; readonly settings: RegionSettings }
  | { readonly op: "adopt"; readonly settings: RegionSettings }
  | { readonly op: "forget"; readonly beforeMs: number; readonly after: string }
  | { readonly op: "publish_schema" }
  | { readonly op: "promote"; readonly region: RegionId; readonly epoch: number }
  | { readonly op: "give_up"; readonly region: RegionId }
  | { readonly op: "readmit"; readonly region: RegionId; readonly contains: Vector };

/**
 * Encodes a region operation as a state machine command.
 * @throws ReplicationError `TOO_LARGE`
 */
export type EncodeRegionOperation = (operation: RegionOperation) => {
  readonly type: number;
  readonly data: Uint8Array;
};
