import { it } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import { STYLES, surviveInCluster } from "../harness/store-kills.ts";

// The members keep their default election timeout of 1 s, and share two busy cores. A pause of
// 100 ms of CPU time in all their threads at once deposes the leader.
it(
  "each store has what preceded a commit, with all styles at once in a cluster",
  requires("linux", "sqlite3", "strace"),
  () => surviveInCluster(STYLES),
);
