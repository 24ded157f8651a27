/** Parts of Neo4j that this server does not have. Their errors say so, and suggest no misspelling. */

import { type CypherError, syntaxError } from "./errors.ts";

export const ONE_DATABASE =
  "this server has one graph database, neo4j; several databases are not supported";

const WITH = "use WITH, or CALL { … }";
const CONDITIONAL = "use CASE, apoc.do.when, or UNION with a WHERE in each branch";
const VECTORS = "a vector is a list of numbers, which vector.similarity.cosine() compares";
const TRAILS = "a path never repeats a relationship; test its nodes in WHERE";

/** The syntax of Cypher 25, with the alternative to each form. */
const SYNTAX = {
  NEXT: WITH,
  WHEN: CONDITIONAL,
  ELSE: CONDITIONAL,
  SEARCH: "use db.index.vector.queryNodes or db.index.fulltext.queryNodes",
  FOR: "use UNWIND",
  "GROUP BY": "the items that do not aggregate are the grouping keys",
  "A query in braces": "use CALL { … }",
  "GRAPH TYPE": "use CREATE CONSTRAINT",
  "An index with filter properties": "filter with MATCH, and order by vector.similarity.cosine()",
  "The type VECTOR": VECTORS,
  "vector()": VECTORS,
  "allReduce()": "use reduce() and all()",
  "A temporal pattern": "pass one ISO 8601 string, or use apoc.date.convertFormat()",
  ACYCLIC: TRAILS,
  TRAIL: TRAILS,
  WALK: "use MATCH REPEATABLE ELEMENTS",
} as const;

export type Cypher25Form = keyof typeof SYNTAX;

const notInCypher5 = (form: string, instead: string): string =>
  `${form} belongs to Cypher 25, which is not supported: ${instead}`;

export const cypher25 = (form: Cypher25Form, at: number): CypherError =>
  syntaxError("UnsupportedSyntax", notInCypher5(form, SYNTAX[form]), at);

const FUNCTIONS: readonly (readonly [RegExp, string])[] = [
  [/^coll\./, "use the functions in apoc.coll"],
  [/^string\./, "use the functions in apoc.text"],
  [/^vector(_distance|_norm|_dimension_count)?$/, VECTORS],
  [/^format$/, "use toString() or apoc.date.convertFormat()"],
  [/^(cosh|coth|sinh|tanh)$/, "compute it with exp()"],
  [/^property_exists$/, "use IS NOT NULL"],
  ...Object.entries({
    ceiling: "ceil",
    collect_list: "collect",
    duration_between: "duration.between",
    ln: "log",
    local_datetime: "localdatetime",
    local_time: "localtime",
    path_length: "length",
    percentile_cont: "percentileCont",
    percentile_disc: "percentileDisc",
    stdev_pop: "stDevP",
    stdev_samp: "stDev",
    zoned_datetime: "datetime",
    zoned_time: "time",
  }).map(([alias, name]) => [new RegExp(`^${alias}$`), `use ${name}()`] as const),
];

const REASONS: readonly (readonly [RegExp, string])[] = [
  [/^gds\./, "this server has no Graph Data Science (GDS) library"],
  [
    /^(graph\.|db\.namefromelementid$|dbms\.(cluster\.|quarantine|unquarantine).*database)/,
    ONE_DATABASE,
  ],
  [
    /^apoc\.periodic\.(submit|repeat|countdown|list|cancel)$/,
    "there are no background jobs; run the statement from a client",
  ],
  [
    /^apoc\.periodic\.truncate$/,
    "use MATCH (n) CALL (n) { DETACH DELETE n } IN TRANSACTIONS, and apoc.schema.assert({}, {})",
  ],
  [/^apoc\.cypher\.run(many|manyreadonly|schema)$/, "send each statement on its own"],
  [/^apoc\.cypher\.runtimeboxed$/, "set a transaction timeout"],
  [
    /^apoc\.(load\.json|import\.json$)/,
    "read the JSON in the client, and pass it as a parameter: UNWIND $values AS value",
  ],
  [/^apoc\.(load|import)\.csv/, "use LOAD CSV, or nornicctl import"],
  [
    /^apoc\.(load|import)\./,
    "read the data in the client, and pass it as a parameter: UNWIND $rows AS row",
  ],
  [/^apoc\.export\./, "use nornicctl export, or return the data to the client"],
];

/**
 * Explains why a function or procedure does not exist.
 * @param hint - the suggestion for a misspelling, or an empty string
 * @returns undefined if the name is merely unknown
 */
export function whyMissing(name: string, hint: string): string | undefined {
  const lookUp = (table: typeof REASONS): string | undefined =>
    table.find(([pattern]) => pattern.test(name.toLowerCase()))?.[1];
  const instead = lookUp(FUNCTIONS);
  if (instead !== undefined) return notInCypher5(`${name}()`, instead);
  const isApoc = hint === "" && /^apoc\./i.test(name);
  const reason =
    lookUp(REASONS) ??
    (isApoc ? "SHOW FUNCTIONS and SHOW PROCEDURES list the built-in part of APOC" : undefined);
  return reason && `${name} is not supported: ${reason}`;
}
