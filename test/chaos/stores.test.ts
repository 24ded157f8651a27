import { it } from "vitest";
import { requires } from "../harness/prerequisites.js";
import { STYLES, surviveInCluster } from "../harness/store-kills.js";

// The members keep their default election timeout of 1 s. With all styles they occupy two cores, and
// beside other tests a turn of 30 ms can wait that long for one.
it(
  "each store has what preceded a commit, with all styles at once in a cluster",
  requires("linux", "sqlite3", "strace"),
  () => surviveInCluster(STYLES),
);
