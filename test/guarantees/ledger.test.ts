import { ledger } from "./drivers/own.js";
import { testGuarantees } from "./harness/matrix.js";

testGuarantees(ledger);
