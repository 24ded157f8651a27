/** The options of the methods of `Graph`. */

import { READ_RULES, WRITE_RULES } from "../../replication/options/call-options.ts";
import { OptionChecker, type OptionRule } from "../../replication/options/checker.ts";
import {
  ANY,
  BOOLEAN,
  COUNT,
  FUNCTION,
  INTERNAL,
  misplaced,
  OBJECT,
  oneOf,
  STRING,
} from "../../replication/options/rules.ts";
import type { Bookmark } from "../../replication/replicator.ts";
import type { EdgeQuery } from "../../storage/index.ts";
import type { WriteOptions } from "../service/index.ts";
import type { ExportOptions, ImportOptions } from "../transfer/index.ts";
import type { ChangesOptions, FindQuery, QueryOptions } from "./graph-types.ts";

/** Options whose bookmark is parsed. */
export type Checked<Options> = Omit<Options, "after"> & { readonly after?: Bookmark | undefined };

const { after, level, signal } = READ_RULES;
const { claim: _claim, routing: _routing, ...COMMIT_RULES } = WRITE_RULES;

export const GRAPH_WRITE_OPTIONS = new OptionChecker<WriteOptions & { readonly if?: never }>({
  ...WRITE_RULES,
  isQuery: INTERNAL,
  omitsResults: INTERNAL,
  client: INTERNAL,
  isOrdered: INTERNAL,
  isReadable: INTERNAL,
  keepsFloats: INTERNAL,
  if: misplaced("in the operation, not in the options"),
});

/** The names that Neo4j's drivers use, and those of the session layer. */
const SESSION_RULES = Object.fromEntries(
  "mode accessMode defaultAccessMode impersonatedUser impUser database metadata client onEnd"
    .split(" ")
    .map((name) => [name, INTERNAL]),
);

export const QUERY_OPTIONS = new OptionChecker<Checked<QueryOptions>>({
  ...SESSION_RULES,
  ...READ_RULES,
  ...COMMIT_RULES,
  readOnly: BOOLEAN,
  serializable: { ...BOOLEAN, aliases: ["serialisable"] },
});

export const CHANGES_OPTIONS = new OptionChecker<Checked<ChangesOptions>>({
  after,
  follow: BOOLEAN,
  signal,
});

export const FIND_QUERY = new OptionChecker<FindQuery>({
  ids: ANY,
  label: ANY,
  where: ANY,
  orderBy: ANY,
  count: BOOLEAN,
  limit: ANY,
  cursor: ANY,
});

export const EDGE_QUERY = new OptionChecker<Partial<Omit<EdgeQuery, "nodeId">>>({
  direction: oneOf(["out", "in", "both"]),
  type: ANY,
  limit: ANY,
  cursor: ANY,
});

const TEXTS: OptionRule = {
  expected: "an array of strings",
  parse: (value) => {
    const list = typeof value === "string" ? [value] : value;
    return Array.isArray(list) ? list : undefined;
  },
};
const KEEP_OR_SKIP = oneOf(["keep", "skip"]);

const TRANSFER_RULES = {
  format: STRING,
  only: oneOf(["graph", "tables"]),
  delimiter: STRING,
  spreadsheet: BOOLEAN,
  onProgress: FUNCTION,
  signal,
};

export const IMPORT_OPTIONS = new OptionChecker<ImportOptions>({
  ...TRANSFER_RULES,
  dryRun: BOOLEAN,
  existing: STRING,
  key: { ...TEXTS, aliases: ["keys"] },
  column: { ...TEXTS, aliases: ["columns"] },
  encoding: STRING,
  quote: STRING,
  arrayDelimiter: STRING,
  null: STRING,
  idPrefix: STRING,
  idType: oneOf(["string", "integer"]),
  decimal: oneOf([".", ","]),
  dateOrder: oneOf(["dmy", "mdy"]),
  emptyRows: KEEP_OR_SKIP,
  repeatedHeaders: KEEP_OR_SKIP,
  skipLines: COUNT,
  skipBadRows: BOOLEAN,
  padShortRows: BOOLEAN,
  ignoreExtraColumns: BOOLEAN,
  append: BOOLEAN,
  restart: BOOLEAN,
  resume: BOOLEAN,
  allowIncomplete: BOOLEAN,
  onBadRow: FUNCTION,
  onPlan: FUNCTION,
});

export const EXPORT_OPTIONS = new OptionChecker<ExportOptions>({
  ...TRANSFER_RULES,
  query: STRING,
  parameters: { ...OBJECT, aliases: ["params"] },
  sql: STRING,
  table: STRING,
  level,
});
