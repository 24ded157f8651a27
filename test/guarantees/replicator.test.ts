import { replicator } from "./drivers/graph.js";
import { testGuarantees } from "./harness/matrix.js";

testGuarantees(replicator);
