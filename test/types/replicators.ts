import { expectTypeOf } from "vitest";
import {
  type createReplicator,
  HaStandbyReplicator,
  type RaftReplicator,
  type Replicator,
  type ReplicatorEvent,
} from "../../pkg/api/index.ts";

declare const replicator: ReturnType<typeof createReplicator>;

expectTypeOf(replicator).toExtend<Replicator>();
expectTypeOf(replicator).not.toHaveProperty("addVoter");
if (replicator.kind === "raft") expectTypeOf(replicator).toEqualTypeOf<RaftReplicator>();
if (replicator instanceof HaStandbyReplicator) expectTypeOf(replicator).toHaveProperty("promote");

// Released programs switch exhaustively over the kinds that `onEvent` delivers.
expectTypeOf<ReplicatorEvent["kind"]>().toEqualTypeOf<"role" | "leader" | "members" | "state">();
