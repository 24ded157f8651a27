import { sqlite } from "./drivers/sqlite.js";
import { testGuarantees } from "./harness/matrix.js";

testGuarantees(sqlite);
