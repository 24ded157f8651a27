import type { FunctionDefinition } from "../functions/definition.js";
import { STRING } from "../types.js";
import { LIST_FUNCTIONS } from "./coll-lists.js";
import { SET_FUNCTIONS } from "./coll-sets.js";
import { STATISTICS_FUNCTIONS } from "./coll-statistics.js";
import { VALIDATE_PREDICATE } from "./control.js";
import { CONVERT_FUNCTIONS } from "./convert.js";
import { CREATE_FUNCTIONS } from "./create.js";
import { convertFormat } from "./date-format.js";
import { apocFunction } from "./define.js";
import { DYNAMIC_FUNCTIONS } from "./dynamic.js";
import { MAP_FUNCTIONS } from "./map.js";
import { NODE_COUNT } from "./meta-graph.js";
import { TYPE_FUNCTIONS } from "./meta-types.js";
import { PATH_FUNCTIONS } from "./paths.js";
import { TEXT_FUNCTIONS } from "./text.js";
import { ENCODING_FUNCTIONS } from "./text-encoding.js";
import { PHONETIC_FUNCTIONS } from "./text-phonetic.js";
import { REGEX_FUNCTIONS } from "./text-regex.js";
import { SIMILARITY_FUNCTIONS } from "./text-similarity.js";

export const APOC_FUNCTIONS: readonly FunctionDefinition[] = [
  ...CONVERT_FUNCTIONS,
  ...CREATE_FUNCTIONS,
  ...DYNAMIC_FUNCTIONS,
  ...ENCODING_FUNCTIONS,
  ...LIST_FUNCTIONS,
  ...MAP_FUNCTIONS,
  NODE_COUNT,
  ...PATH_FUNCTIONS,
  ...PHONETIC_FUNCTIONS,
  ...REGEX_FUNCTIONS,
  ...SET_FUNCTIONS,
  ...SIMILARITY_FUNCTIONS,
  ...STATISTICS_FUNCTIONS,
  ...TEXT_FUNCTIONS,
  ...TYPE_FUNCTIONS,
  VALIDATE_PREDICATE,
  apocFunction(
    "date.convertFormat",
    "Converts a date or datetime string to another format.",
    { temporal: "STRING", currentFormat: "STRING", convertTo: ["STRING", "yyyy-MM-dd"] },
    STRING,
    ({ temporal, currentFormat, convertTo }) =>
      temporal === "" ? null : convertFormat(temporal, currentFormat, convertTo),
  ),
];
