import type { FunctionDefinition } from "../functions/definition.ts";
import { STRING } from "../types.ts";
import { LIST_FUNCTIONS } from "./coll-lists.ts";
import { SET_FUNCTIONS } from "./coll-sets.ts";
import { STATISTICS_FUNCTIONS } from "./coll-statistics.ts";
import { VALIDATE_PREDICATE } from "./control.ts";
import { CONVERT_FUNCTIONS } from "./convert.ts";
import { CREATE_FUNCTIONS } from "./create.ts";
import { convertFormat } from "./date-format.ts";
import { apocFunction } from "./define.ts";
import { DYNAMIC_FUNCTIONS } from "./dynamic.ts";
import { MAP_FUNCTIONS } from "./map.ts";
import { NODE_COUNT } from "./meta-graph.ts";
import { TYPE_FUNCTIONS } from "./meta-types.ts";
import { PATH_FUNCTIONS } from "./paths.ts";
import { TEXT_FUNCTIONS } from "./text.ts";
import { ENCODING_FUNCTIONS } from "./text-encoding.ts";
import { PHONETIC_FUNCTIONS } from "./text-phonetic.ts";
import { REGEX_FUNCTIONS } from "./text-regex.ts";
import { SIMILARITY_FUNCTIONS } from "./text-similarity.ts";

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
