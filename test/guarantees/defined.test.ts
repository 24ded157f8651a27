import { defined } from "./drivers/defined.ts";
import { testGuarantees } from "./harness/matrix.ts";

testGuarantees(defined);
