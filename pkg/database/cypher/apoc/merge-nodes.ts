import type { Key } from "../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  groupingKey,
  isList,
  isMap,
  kindOf,
  NodeValue,
  scalarToString,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import {
  ALL_RELATIONSHIPS,
  changeLabels,
  createEdge,
  deleteEntity,
  patchProperties,
} from "../executor/writes.ts";
import type { EdgeEntry, NodeEntry } from "../graph/entries.ts";
import type { Procedure } from "../procedure.ts";
import { badArgument, Config, fields, optionalMap } from "./config.ts";
import { linksOf } from "./graph-access.ts";
import { nestedValue, type Pausing } from "./nested-query.ts";

const KEYS = [
  "properties",
  "mergeRels",
  "produceSelfRel",
  "preserveExistingSelfRels",
  "singleElementAsArray",
] as const;
const STRATEGIES: readonly Value[] = ["discard", "overwrite", "override", "combine"];
const ANY_PROPERTY = ".*";

/** Merges nodes into a target node, one at a time. */
class NodeMerger {
  readonly #run: ExecutionState;
  readonly #mergesEdges: boolean;
  readonly #producesLoops: boolean;
  readonly #preservesLoops: boolean;
  readonly #keepsLists: boolean;
  /** The strategies by property name or regular expression. Undefined selects the defaults. */
  readonly #strategies: ValueMap | undefined;

  constructor(run: ExecutionState, given: Value | undefined) {
    const config = new Config(given, KEYS);
    this.#run = run;
    this.#mergesEdges = config.boolean("mergeRels", false);
    this.#producesLoops = config.boolean("produceSelfRel", true);
    this.#preservesLoops = config.boolean("preserveExistingSelfRels", true);
    this.#keepsLists = config.boolean("singleElementAsArray", false);
    this.#strategies = strategiesOf(config.get("properties"));
  }

  *merge(target: Key, sources: readonly Key[]): Pausing<void> {
    const run = this.#run;
    if (sources.length === 0) return;
    const loops = (yield* this.#edgesOf(target)).filter((edge) => edge.source === edge.target);
    for (const key of sources) {
      for (const edge of yield* this.#edgesOf(key)) {
        if (run.isDue()) yield null;
        this.#move(edge, key, target);
      }
      const source = this.#node(key);
      deleteEntity(source, run);
      changeLabels(this.#node(target), source.value.labels, true, run);
      yield* this.#mergeProperties(source, this.#node(target));
    }
    const preserved = new Set(this.#preservesLoops ? loops.map(({ key }) => key) : []);
    if (this.#mergesEdges) yield* this.#mergeParallel(target, preserved);
  }

  #node(key: Key): NodeEntry {
    return this.#run.writeSet.nodeEntry(key) as NodeEntry;
  }

  #edge(key: Key): EdgeEntry {
    return this.#run.writeSet.edgeEntry(key) as EdgeEntry;
  }

  *#edgesOf(node: Key): Pausing<EdgeEntry[]> {
    const edges: EdgeEntry[] = [];
    for (const { edge } of linksOf(this.#run, node, ALL_RELATIONSHIPS)) {
      if (this.#run.isDue()) yield null;
      edges.push(this.#edge(edge));
    }
    return edges;
  }

  /** A relationship cannot change its ends, so it is replaced. */
  #move(edge: EdgeEntry, from: Key, to: Key): void {
    const run = this.#run;
    const [source, target] = [edge.source, edge.target].map((end) => (end === from ? to : end)) as [
      Key,
      Key,
    ];
    deleteEntity(edge, run);
    if (source === target && !this.#producesLoops) return;
    const { type, properties } = edge.value;
    const [start, end] = [run.graph.id("node", source), run.graph.id("node", target)];
    const moved = new EdgeValue(run.context.newId("edge"), type, start, end, properties);
    createEdge(moved, source, target, run);
  }

  /** Of the relationships with the same type and ends, the first absorbs the others. */
  *#mergeParallel(node: Key, preserved: ReadonlySet<Key>): Pausing<void> {
    const firsts = new Map<string, Key>();
    for (const edge of yield* this.#edgesOf(node)) {
      if (this.#run.isDue()) yield null;
      if (preserved.has(edge.key)) continue;
      const group = `${edge.source} ${edge.target} ${edge.value.type}`;
      const first = firsts.get(group);
      const isDropped = edge.source === edge.target && !this.#producesLoops;
      if (first === undefined && !isDropped) firsts.set(group, edge.key);
      else deleteEntity(edge, this.#run);
      if (first !== undefined) yield* this.#mergeProperties(edge, this.#edge(first));
    }
  }

  *#mergeProperties<Entry extends NodeEntry | EdgeEntry>(
    source: Entry,
    target: Entry,
  ): Pausing<void> {
    const patch = new Map<string, Value>();
    const byDefault = target.value.kind === "edge" ? "combine" : "overwrite";
    for (const [name, value] of source.value.properties) {
      const own = target.value.properties.get(name);
      const strategy = own === undefined ? "overwrite" : yield* this.#strategyFor(name, byDefault);
      if (strategy === "combine") patch.set(name, combined(own ?? null, value, this.#keepsLists));
      else if (strategy !== "discard") patch.set(name, value);
    }
    patchProperties(target, patch, this.#run);
  }

  *#strategyFor(name: string, byDefault: string): Pausing<Value> {
    const strategies = this.#strategies;
    if (strategies === undefined) return byDefault;
    const exact = strategies.get(name);
    if (exact !== undefined) return exact;
    for (const [pattern, strategy] of strategies) {
      if (pattern === ANY_PROPERTY) continue;
      const text = "RETURN $name =~ $pattern";
      if (yield* nestedValue(this.#run, text, { name, pattern })) return strategy;
    }
    return strategies.get(ANY_PROPERTY) ?? "overwrite";
  }
}

function strategiesOf(given: Value): ValueMap | undefined {
  if (given === null) return undefined;
  const strategies = isMap(given) ? given : new Map([[ANY_PROPERTY, given]]);
  if ([...strategies.values()].every((one) => STRATEGIES.includes(one))) return strategies;
  throw badArgument("properties must be discard, overwrite or combine, or a map of these");
}

/** The distinct values of both. Values of different types become strings, as in APOC. */
function combined(own: Value, other: Value, keepsList: boolean): Value {
  const all = [own, other].flatMap((value) => (isList(value) ? value : [value]));
  const values = [...new Map(all.map((one) => [groupingKey([kindOf(one), one]), one])).values()];
  if (values.length === 1 && !keepsList) return values[0] as Value;
  const isUniform = new Set(values.map(kindOf)).size <= 1;
  return isUniform ? values : values.map((value) => scalarToString(value) ?? String(value));
}

export const MERGE_NODES: Procedure = {
  name: "apoc.refactor.mergeNodes",
  description: "Merges nodes into the first, with their labels, properties and relationships.",
  arguments: [...fields({ nodes: "LIST<NODE>" }), optionalMap("config")],
  columns: fields({ node: "NODE" }),
  mode: "write",
  *call([nodes, config], _context, _counters, run) {
    const merger = new NodeMerger(run, config);
    const keys = ((nodes ?? []) as readonly Value[]).flatMap((node) => {
      if (!(node instanceof NodeValue)) throw badArgument("nodes must be a LIST<NODE>");
      const key = run.graph.keyOf(node);
      // The call for an earlier row may have merged the node into another.
      return key === undefined || run.graph.isDeleted("node", key) ? [] : [key];
    });
    const [target, ...sources] = new Set(keys);
    if (target === undefined) return;
    yield* merger.merge(target, sources);
    yield [run.graph.handle("node", target)];
  },
};
