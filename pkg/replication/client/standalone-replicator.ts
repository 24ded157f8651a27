import { BaseReplicator, type ReplicatorDeps } from "./base-replicator.ts";

/** Mode `standalone`: one node. A write is acknowledged once it is in the local WAL and applied. */
export class StandaloneReplicator extends BaseReplicator<"standalone"> {
  /** @internal `createReplicator` creates the instance. */
  constructor(deps: ReplicatorDeps) {
    super("standalone", deps);
  }
}
