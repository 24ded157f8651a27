import { INTEGER, STRING } from "../types.ts";
import type { FunctionDefinition } from "./definition.ts";

/** `call` gives the result outside LOAD CSV. `compile/csv-position.ts` reads it from the row. */
export const LOAD_CSV_FUNCTIONS: readonly FunctionDefinition[] = [
  {
    name: "file",
    category: "Scalar",
    description: "The absolute path of the file that LOAD CSV is reading; null outside LOAD CSV.",
    parameters: [],
    returns: STRING,
    call: () => null,
  },
  {
    name: "linenumber",
    category: "Scalar",
    description: "The line on which the current record of LOAD CSV starts; null outside LOAD CSV.",
    parameters: [],
    returns: INTEGER,
    call: () => null,
  },
];
