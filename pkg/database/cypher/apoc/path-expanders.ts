/** APOC's path expanders. */

import type { Key } from "../../../storage/keyed-graph.ts";
import {
  type EdgeValue,
  type NodeValue,
  PathValue,
  type Value,
} from "../../../storage/values/index.ts";
import { Reservation } from "../executor/memory.ts";
import type { ExecutionState } from "../executor/state.ts";
import { ALL_RELATIONSHIPS } from "../executor/writes.ts";
import type { Adjacency } from "../planner/plan.ts";
import type { Procedure } from "../procedure.ts";
import { badArgument, Config } from "./config.ts";
import { apocProcedure, mapOf, type Rows, takingHandles } from "./define.ts";
import { type Link, linksOf, OUTGOING, resolveNodes } from "./graph-access.ts";
import type { Pausing } from "./nested-query.ts";
import { LabelFilter, parseRelationshipStep, type Verdict } from "./path-filters.ts";
import { type Branch, uniquenessRule } from "./path-uniqueness.ts";

const KEYS = [
  "minLevel",
  "maxLevel",
  "limit",
  "bfs",
  "labelFilter",
  "relationshipFilter",
  "sequence",
  "beginSequenceAtStart",
  "filterStartNode",
  "endNodes",
  "terminatorNodes",
  "allowlistNodes",
  "denylistNodes",
  "whitelistNodes",
  "blacklistNodes",
  "optional",
  "uniqueness",
] as const;

const NODE_GLOBAL = "NODE_GLOBAL";

type PathConfig = Config<(typeof KEYS)[number]>;

/** The memory of a visited entity, or of one in a result. */
const ENTITY_BYTES = 100;
/** The memory of a branch that has yet to be expanded. */
const FRAME_BYTES = 300;

interface Frame {
  /** Undefined for the frame of the start nodes. */
  readonly branch: Branch | undefined;
  readonly links: Iterator<Link>;
}

type NodeLists = Readonly<Record<"ends" | "terminators" | "allowed" | "denied", ReadonlySet<Key>>>;

class Traversal {
  readonly #run: ExecutionState;
  readonly #config: PathConfig;
  readonly #lists: NodeLists;
  readonly #labels: LabelFilter;
  readonly #relationships: readonly (readonly Adjacency[])[];
  readonly #minLevel: number;
  readonly #maxLevel: number;
  readonly #filtersStart: boolean;
  /** 1 if the sequences begin after the first relationship, otherwise 0. */
  readonly #offset: number;

  constructor(run: ExecutionState, config: PathConfig, lists: NodeLists) {
    this.#run = run;
    this.#config = config;
    this.#lists = lists;
    const minLevel = config.limit("minLevel");
    this.#minLevel = minLevel === Infinity ? 0 : minLevel;
    this.#maxLevel = config.limit("maxLevel");
    this.#filtersStart = config.boolean("filterStartNode", false);
    this.#offset = config.boolean("beginSequenceAtStart", true) ? 0 : 1;
    const { labels, relationships } = stepsOf(config, this.#offset);
    this.#labels = new LabelFilter(labels);
    this.#relationships = relationships.map(parseRelationshipStep);
  }

  /** Yields the branches that are results; null is a pause. */
  *from(starts: readonly Key[], uniqueness: string): Generator<Branch | null, void> {
    const run = this.#run;
    const isBreadthFirst = this.#config.boolean("bfs", true);
    const memory = new Reservation(run.memory);
    const isUnique = uniquenessRule(uniqueness, () => memory.grow(ENTITY_BYTES));
    let frames: Frame[] = [
      { branch: undefined, links: starts.map((end) => ({ edge: 0, end })).values() },
    ];
    // The frames of the next level, in a breadth-first traversal.
    let waiting: Frame[] = [];
    let framesMax = 0;
    try {
      for (let left = this.#config.limit("limit"); left > 0;) {
        if (run.isDue()) yield null;
        if (frames.length === 0) [frames, waiting] = [waiting.reverse(), []];
        const frame = frames.at(-1);
        if (frame === undefined) return;
        const link = frame.links.next();
        if (link.done) {
          frames.pop();
          continue;
        }
        const { edge, end } = link.value;
        const branch = { edge, end, parent: frame.branch, depth: (frame.branch?.depth ?? -1) + 1 };
        if (!isUnique(branch)) continue;
        const { includes, continues } = this.#judge(branch);
        if (continues && branch.depth < this.#maxLevel)
          (isBreadthFirst ? waiting : frames).push({ branch, links: this.#expand(branch) });
        // The second term stands for the ancestors, which outlive their frames.
        for (; framesMax < frames.length + waiting.length + branch.depth; framesMax += 1)
          memory.grow(FRAME_BYTES);
        if (!includes || branch.depth < this.#minLevel) continue;
        left -= 1;
        yield branch;
      }
    } finally {
      memory.release();
    }
  }

  *#expand({ end, depth }: Branch): Generator<Link> {
    const [steps, offset] = [this.#relationships, this.#offset];
    const repeating = steps.length - offset;
    const at = depth < offset || repeating < 1 ? 0 : offset + ((depth - offset) % repeating);
    for (const adjacency of steps[at] ?? [ALL_RELATIONSHIPS])
      yield* linksOf(this.#run, end, adjacency);
  }

  #judge({ end: node, depth }: Branch): Verdict {
    const { ends, terminators, allowed, denied } = this.#lists;
    const hasEndNodes = ends.size + terminators.size > 0;
    const unfiltered = { includes: !this.#labels.hasEnds, continues: true };
    if (depth === 0 && !this.#filtersStart)
      return { includes: unfiltered.includes && !hasEndNodes, continues: true };
    const isEnd = ends.has(node) || terminators.has(node);
    if (denied.has(node) || (allowed.size > 0 && !allowed.has(node) && !isEnd))
      return { includes: false, continues: false };
    const isTooShallow = depth < this.#minLevel;
    const labels = this.#run.graph.labels(node) ?? [];
    const position = depth - this.#offset;
    const { includes, continues } =
      position < 0 ? unfiltered : this.#labels.judge(labels, position, isTooShallow);
    return {
      includes: includes && (isEnd || !hasEndNodes),
      continues: continues && (isTooShallow || !terminators.has(node)),
    };
  }
}

/** `sequence` alternates the steps of the two filters. */
function stepsOf(config: PathConfig, offset: number) {
  const [labels, relationships, sequence] = (
    ["labelFilter", "relationshipFilter", "sequence"] as const
  ).map((key) => (config.string(key).trim() === "" ? [] : config.string(key).split(","))) as [
    string[],
    string[],
    string[],
  ];
  if (sequence.length === 0) return { labels, relationships };
  if (labels.length + relationships.length > 0)
    throw badArgument("sequence replaces labelFilter and relationshipFilter: use one or the other");
  return {
    labels: sequence.filter((_, at) => at % 2 === offset),
    relationships: sequence.filter((_, at) => at % 2 !== offset),
  };
}

function* nodeLists(run: ExecutionState, config: PathConfig): Pausing<NodeLists> {
  /** A key takes precedence over its deprecated name. */
  function* resolve(...keys: readonly (typeof KEYS)[number][]): Pausing<Set<Key>> {
    const lists = keys.map((key) => [config.get(key) ?? []].flat());
    return new Set(yield* resolveNodes(run, lists.find((list) => list.length > 0) ?? null));
  }
  return {
    ends: yield* resolve("endNodes"),
    terminators: yield* resolve("terminatorNodes"),
    allowed: yield* resolve("allowlistNodes", "whitelistNodes"),
    denied: yield* resolve("denylistNodes", "blacklistNodes"),
  };
}

function* branchesOf(
  start: Value,
  config: PathConfig,
  uniqueness: string,
  run: ExecutionState,
): Generator<Branch | null, void> {
  const traversal = new Traversal(run, config, yield* nodeLists(run, config));
  yield* traversal.from(yield* resolveNodes(run, start), uniqueness);
}

/** The config of a traversal that visits each node once. */
function visitingOnce(given: Value): PathConfig {
  const config = new Config(given, KEYS);
  if (![0, 1, Infinity].includes(config.limit("minLevel")))
    throw badArgument("minLevel can only be 0 or 1");
  if (!["", NODE_GLOBAL].includes(config.string("uniqueness").toUpperCase()))
    throw badArgument("uniqueness can only be NODE_GLOBAL: use apoc.path.expandConfig");
  return config;
}

type Result = (branch: Branch, run: ExecutionState) => Value;

function* rowsOf(
  start: Value,
  config: PathConfig,
  uniqueness: string,
  result: Result,
  run: ExecutionState,
): Rows {
  let needsRow = config.boolean("optional", false);
  for (const branch of branchesOf(start, config, uniqueness, run)) {
    if (branch !== null) needsRow = false;
    yield branch && [result(branch, run)];
  }
  if (needsRow) yield [null];
}

function* subgraph(start: Value, config: PathConfig, run: ExecutionState): Rows {
  // There is always a row, so every valid value is satisfied.
  config.boolean("optional", false);
  const memory = new Reservation(run.memory);
  const nodes = new Set<Key>();
  for (const branch of branchesOf(start, config, NODE_GLOBAL, run)) {
    if (branch === null) yield null;
    else nodes.add(branch.end);
  }
  memory.grow(2 * ENTITY_BYTES * nodes.size);
  const edges: Value[] = [];
  for (const node of nodes) {
    if (run.isDue()) yield null;
    for (const { edge, end } of linksOf(run, node, OUTGOING)) {
      if (run.isDue()) yield null;
      if (!nodes.has(end)) continue;
      memory.grow(2 * ENTITY_BYTES);
      edges.push(run.graph.handle("edge", edge));
    }
  }
  yield [[...nodes].map((node) => run.graph.handle("node", node)), edges];
  memory.release();
}

function pathOf(last: Branch, { graph }: ExecutionState): PathValue {
  const [nodes, edges]: [NodeValue[], EdgeValue[]] = [[], []];
  for (let branch: Branch | undefined = last; branch !== undefined; branch = branch.parent) {
    nodes.push(graph.handle("node", branch.end) as NodeValue);
    if (branch.parent !== undefined) edges.push(graph.handle("edge", branch.edge) as EdgeValue);
  }
  return new PathValue(nodes.reverse(), edges.reverse());
}

function paths(start: Value, given: Value, run: ExecutionState): Rows {
  const config = new Config(given, KEYS);
  return rowsOf(start, config, config.string("uniqueness") || "RELATIONSHIP_PATH", pathOf, run);
}

const START = { startNode: "ANY?", config: "MAP?" } as const;
const A_PATH = { path: "PATH" };

export const PATH_EXPANDERS: readonly Procedure[] = [
  apocProcedure(
    "path.expandConfig",
    "The paths from some nodes.",
    START,
    A_PATH,
    ({ startNode, config }, run) => paths(startNode, config, run),
  ),
  apocProcedure(
    "path.expand",
    "The paths from some nodes.",
    {
      startNode: "ANY?",
      relationshipFilter: "STRING?",
      labelFilter: "STRING?",
      minLevel: "INTEGER",
      maxLevel: "INTEGER",
    },
    A_PATH,
    ({ startNode, ...config }, run) => paths(startNode, mapOf(config), run),
  ),
  apocProcedure(
    "path.subgraphAll",
    "The reachable nodes, and all relationships between them.",
    START,
    { nodes: "LIST<NODE>", relationships: "LIST<RELATIONSHIP>" },
    ({ startNode, config }, run) => subgraph(startNode, visitingOnce(config), run),
  ),
  apocProcedure(
    "path.subgraphNodes",
    "The reachable nodes.",
    START,
    { node: "NODE" },
    ({ startNode, config }, run) =>
      rowsOf(
        startNode,
        visitingOnce(config),
        NODE_GLOBAL,
        ({ end }) => run.graph.handle("node", end),
        run,
      ),
  ),
  apocProcedure(
    "path.spanningTree",
    "One path to each reachable node.",
    START,
    A_PATH,
    ({ startNode, config }, run) =>
      rowsOf(startNode, visitingOnce(config), NODE_GLOBAL, pathOf, run),
  ),
].map(takingHandles);
