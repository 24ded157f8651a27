import { graph } from "./drivers/graph.ts";
import { testGuarantees } from "./harness/matrix.ts";

testGuarantees(graph);
