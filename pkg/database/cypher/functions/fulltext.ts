/** The procedures `db.index.fulltext.*`. */

import {
  ANALYZERS,
  type Analyzer,
  parseQuery,
  SearchSyntaxError,
  search,
} from "../../../storage/fulltext/index.ts";
import type { EntityKind, FulltextIndex, Key } from "../../../storage/keyed-graph.ts";
import { Float, float, isMap, type Value } from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { WriteSet } from "../graph/write-set.ts";
import type { Procedure } from "../procedure.ts";
import { overlayAnalyzer, writtenDocuments } from "./fulltext-writes.ts";

type Rows = Iterable<readonly Value[] | null>;

interface SearchOptions {
  readonly skip: number;
  readonly limit: number;
  readonly analyzer: Analyzer | undefined;
}

const ENTITY_NAMES = { node: "node", edge: "relationship" } as const;
const PROCEDURE_NAMES = {
  node: "db.index.fulltext.queryNodes",
  edge: "db.index.fulltext.queryRelationships",
} as const;
const OPTION_NAMES: readonly string[] = ["skip", "limit", "analyzer"];
/** Libraries look for this name in the message. */
const PARSE_EXCEPTION = "org.apache.lucene.queryparser.classic.ParseException";
const EXCERPT_MAX = 200;
/** Skipped hits between two pauses. */
const SKIPS_PER_PAUSE = 10_000;

function queryProcedure(entity: EntityKind): Procedure {
  const column = ENTITY_NAMES[entity];
  return {
    name: PROCEDURE_NAMES[entity],
    description: `The ${column}s that match a Lucene query in a full-text index, best first. Options: skip, limit and analyzer.`,
    arguments: [
      { name: "indexName", type: "STRING" },
      { name: "queryString", type: "STRING" },
      { name: "options", type: "MAP", default: new Map() },
    ],
    columns: [
      { name: column, type: column.toUpperCase() },
      { name: "score", type: "FLOAT" },
    ],
    *call([name = null, text = null, options = null], _context, _counters, run) {
      const index = findIndex(run.writeSet, name, entity);
      if (typeof text !== "string") throw new Error("queryString must not be null");
      try {
        yield* searchIndex(index, text, readOptions(options), run);
      } catch (error) {
        if (!(error instanceof SearchSyntaxError)) throw error;
        const excerpt = text.length > EXCERPT_MAX ? `${text.slice(0, EXCERPT_MAX)}…` : text;
        throw new Error(
          `Cannot parse '${excerpt}': ${error.message}. To search for one of + - & | ! ( ) { } [ ] ^ " ~ * ? : \\ /, put a backslash before it (${PARSE_EXCEPTION})`,
          { cause: error },
        );
      }
    },
  };
}

function findIndex(writeSet: WriteSet, name: Value, entity: EntityKind): FulltextIndex {
  const index = typeof name === "string" ? writeSet.source.keyed.fulltext(name) : undefined;
  if (index === undefined)
    throw new Error(
      `There is no such fulltext schema index: ${name}. SHOW FULLTEXT INDEXES lists those that exist`,
    );
  if (index.entity === entity) return index;
  throw new Error(
    `The index '${name}' is on ${ENTITY_NAMES[index.entity]}s, so it cannot be queried for ${ENTITY_NAMES[entity]}s: use ${PROCEDURE_NAMES[index.entity]}`,
  );
}

function readOptions(given: Value): SearchOptions {
  if (given !== null && !isMap(given)) throw new Error("options must be a map");
  for (const name of given?.keys() ?? [])
    if (!OPTION_NAMES.includes(name))
      throw new Error(`Unknown option ${name}: the options are ${OPTION_NAMES.join(", ")}`);
  const count = (name: string, byDefault: number): number => {
    const option = given?.get(name) ?? null;
    if (option === null) return byDefault;
    // Drivers for JavaScript send integers as floats.
    const value = option instanceof Float ? option.value : option;
    if ((typeof value === "bigint" || Number.isInteger(value)) && Number(value) >= 0)
      return Number(value);
    throw new Error(`The option ${name} must be a non-negative integer`);
  };
  const name = given?.get("analyzer") ?? null;
  const analyzer = typeof name === "string" ? ANALYZERS.get(name.toLowerCase()) : undefined;
  if (name !== null && analyzer === undefined)
    throw new Error(`The option analyzer must be one of ${[...ANALYZERS.keys()].join(", ")}`);
  return { skip: count("skip", 0), limit: count("limit", Infinity), analyzer };
}

function* searchIndex(
  index: FulltextIndex,
  text: string,
  options: SearchOptions,
  run: ExecutionState,
): Rows {
  const { properties, postings } = index;
  const query = parseQuery(text, properties, options.analyzer ?? index.analyzer);
  if (query === undefined || options.limit === 0) return;
  const analyzer = overlayAnalyzer(index.analyzer, run);
  const written = writtenDocuments(index, run.writeSet);
  const hits = search(
    query,
    { source: postings, fieldCount: properties.length, analyzer, written },
    {
      grow: (bytes) => run.memory.grow(bytes),
      shrink: (bytes) => run.memory.shrink(bytes),
      checkCancelled: () => run.context.checkCancelled?.(),
    },
  );
  let rank = 0;
  for (const hit of hits) {
    if (hit === null) yield null;
    else if (++rank > options.skip) yield [toEntity(index, hit.key, run), float(hit.score)];
    else if (rank % SKIPS_PER_PAUSE === 0) yield null;
    if (rank >= options.skip + options.limit) return;
  }
}

/** Reads the entity's verified record, so that a corrupt posting cannot name an arbitrary one. */
function toEntity(
  { entity, labels }: FulltextIndex,
  key: Key,
  { graph, writeSet }: ExecutionState,
): Value {
  const isWritten = writeSet[entity === "node" ? "nodes" : "edges"].byKey.has(key);
  const names = isWritten ? labels : graph.keyed[entity === "node" ? "labels" : "types"](key);
  if (names.some((name) => labels.includes(name))) return graph.handle(entity, key);
  throw new Error(
    "The index is corrupt on this node's disk: read from another node, or drop the index and create it again",
  );
}

export const FULLTEXT_PROCEDURES: readonly Procedure[] = [
  queryProcedure("node"),
  queryProcedure("edge"),
  {
    name: "db.index.fulltext.listAvailableAnalyzers",
    description: "The analyzers that a full-text index can use.",
    worksOnSystem: true,
    arguments: [],
    columns: [
      { name: "analyzer", type: "STRING" },
      { name: "description", type: "STRING" },
      { name: "stopwords", type: "LIST<STRING>" },
    ],
    call: () =>
      [...ANALYZERS.values()].map((one) => [one.name, one.description, [...one.stopWords]]),
  },
  {
    name: "db.index.fulltext.awaitEventuallyConsistentIndexRefresh",
    description: "Returns at once, because full-text indexes are updated with each commit.",
    arguments: [],
    columns: [],
    call: () => [],
  },
];
