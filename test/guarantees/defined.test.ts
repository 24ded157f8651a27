import { defined } from "./drivers/defined.js";
import { testGuarantees } from "./harness/matrix.js";

testGuarantees(defined);
