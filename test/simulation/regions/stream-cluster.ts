import type { RegionId } from "../../../pkg/base/index.ts";
import type { ApplyResult, Entry } from "../../../pkg/replication/ports/index.ts";
import type { Region } from "../../../pkg/storage/crdt/codec/region-record.ts";
import { Entries } from "../../contract/index.ts";
import type { StreamNode } from "./stream-node.ts";

/** A proposed command that is not committed yet. */
export interface Pending {
  readonly command: { readonly type: number; readonly data: Uint8Array };
  readonly at: number;
  readonly node: StreamNode;
  readonly done: (result: ApplyResult | undefined) => void;
}

/** One region: a log, its pending proposals and two nodes, one of which leads. */
export class Cluster {
  readonly id: RegionId;
  readonly entries = new Entries();
  readonly log: Entry[] = [];
  readonly pending: Pending[] = [];
  /** Every change that the region made, in encoded form. */
  readonly changes: string[] = [];
  readonly nodes: StreamNode[] = [];
  leader = 0;
  skewMs = 0;

  constructor(id: RegionId) {
    this.id = id;
  }

  get first(): StreamNode {
    return this.nodes[this.leader] as StreamNode;
  }

  get region(): Region {
    return this.first.machine.region as Region;
  }
}
