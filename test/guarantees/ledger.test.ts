import { ledger } from "./drivers/own.ts";
import { testGuarantees } from "./harness/matrix.ts";

testGuarantees(ledger);
