import { sqlite } from "./drivers/sqlite.ts";
import { testGuarantees } from "./harness/matrix.ts";

testGuarantees(sqlite);
