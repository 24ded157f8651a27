import type { ChangePosition, Key, SearchIndex } from "../../../storage/keyed-graph.ts";
import { storedText, type Value } from "../../../storage/values/index.ts";
import { containsEntity } from "../graph/graph-view.ts";
import { equalityKey } from "../graph/written-entities.ts";
import type { Lookup } from "../planner/plan.ts";
import type { Compiler } from "./compiler.ts";
import { unlessFailing } from "./expressions/deferred-errors.ts";
import { paged, withWrites } from "./operators/key-scan.ts";
import { OptionalMemory } from "./optional-memory.ts";
import type { ExecutionState } from "./state.ts";

type Pages = Generator<readonly Key[], void>;

/** The snapshot that a table reflects. */
interface Snapshot {
  readonly epoch: number;
  readonly generation: number;
  readonly position: ChangePosition;
}

/** Building the table costs about as much as this many scans. */
const SCANS_TO_BUILD = 2;
const NO_KEYS: readonly Key[] = [];

/** The index of a lookup in one execution, and the values that the current row looks for. */
export function compileLookup(
  lookup: Lookup,
  c: Compiler,
): (run: ExecutionState) => { index: AutomaticIndex; values: readonly Value[] } | undefined {
  const indexOf = c.local((run) => new AutomaticIndex(lookup, run));
  const evaluators = lookup.equal.map(({ value }) => c.expression(value));
  return (run) =>
    unlessFailing(() => ({
      index: indexOf(run),
      values: evaluators.map((one) => one(run.row, run)),
    }));
}

/**
 * Finds entities by equal properties for a statement that does so in many rows. The snapshot's
 * entities are hashed once the work without the table has cost as much as building it. The result may
 * include other entities of the label or type.
 */
export class AutomaticIndex {
  readonly #lookup: Lookup;
  readonly #properties: readonly string[];
  readonly #run: ExecutionState;
  readonly #memory: OptionalMemory;
  /** The entities visited for lack of the table. -Infinity if it does not fit into memory. */
  #spent = 0;
  /** Ascending keys. An entity that a later batch has changed also remains under its old values. */
  #table: Map<unknown, Key | Key[]> | undefined;
  #snapshot: Snapshot | undefined;

  constructor(lookup: Lookup, run: ExecutionState) {
    this.#lookup = lookup;
    this.#properties = lookup.equal.map(({ key }) => key);
    this.#run = run;
    this.#memory = new OptionalMemory(run);
  }

  /** Records visits of entities that the table would have saved. */
  spend(visits: number): void {
    this.#spent += visits;
  }

  /** Whether `find` would scan the label or type. */
  get needsScan(): boolean {
    return this.#table === undefined && !this.#isDue() && this.#declared() === undefined;
  }

  find(values: readonly Value[]): Pages {
    const { entity, name } = this.#lookup;
    const written = this.#run.writeSet[entity === "node" ? "nodes" : "edges"];
    return withWrites(this.#stored(values), written, () =>
      written.withValues(name, this.#properties, values),
    );
  }

  *#stored(values: readonly Value[]): Pages {
    const index = this.#declared();
    if (index !== undefined) {
      const value = values[this.#properties.indexOf(index.properties[0] as string)] as Value;
      if (value === null || containsEntity(value)) return;
      const { keyed } = this.#run.graph;
      yield* paged<string>((after, limit) => keyed.seek(index, storedText(value), after, limit));
      return;
    }
    if (this.#table !== undefined) yield* this.#catchUp();
    if (this.#table === undefined && this.#isDue()) yield* this.#build();
    if (this.#table !== undefined) {
      yield [this.#table.get(equalityKey(values)) ?? NO_KEYS].flat().filter(this.#isMember);
      return;
    }
    for (const keys of this.#scan()) {
      this.#spent += keys.length;
      yield keys;
    }
  }

  /** An index of the schema that is as selective as the table. */
  #declared(): SearchIndex | undefined {
    const { entity, name } = this.#lookup;
    return this.#run.graph.keyed.statistics.indexes.find(
      ({ entity: own, label, isUnique, properties: [first, second] }) =>
        own === entity &&
        label === name &&
        second === undefined &&
        (isUnique || this.#properties.length === 1) &&
        this.#properties.includes(first as string),
    );
  }

  #count(): number {
    const { entity, name } = this.#lookup;
    return this.#run.graph.keyed.statistics.count(entity, name);
  }

  #isDue(): boolean {
    return this.#spent > 0 && this.#spent >= SCANS_TO_BUILD * this.#count();
  }

  *#scan(): Pages {
    const { entity, name } = this.#lookup;
    const { graph, writeSet } = this.#run;
    if (entity === "edge") {
      for (const keys of paged<Key>((after = 0, limit) =>
        graph.keyed.scanEdges(name, after, limit),
      ))
        yield keys.filter((_, at) => at % 3 === 0);
      return;
    }
    for (const keys of paged<Key>((after = 0, limit) =>
      graph.keyed.scanNodes(name, after, limit),
    )) {
      if (writeSet.reads !== undefined) for (const key of keys) graph.markRead("node", key);
      yield keys;
    }
  }

  *#build(): Pages {
    this.#table = new Map();
    this.#remember();
    for (const keys of this.#scan()) {
      yield* this.#add(keys);
      if (this.#table === undefined) return;
    }
  }

  /** Follows the commits between two batches of IN TRANSACTIONS. */
  *#catchUp(): Pages {
    const { graph, writeSet } = this.#run;
    const { epoch, generation, position } = this.#snapshot as Snapshot;
    if (epoch === writeSet.epoch) return;
    const isSameStore = generation === graph.keyed.generation;
    const commits = isSameStore ? graph.keyed.changesSince(position, 2 * this.#count()) : undefined;
    if (commits === undefined) {
      this.#table = undefined;
      this.#memory.release();
      return;
    }
    this.#remember();
    for (const { nodes, edges } of commits)
      yield* this.#add(
        Array.from(this.#lookup.entity === "node" ? nodes : edges).filter(this.#isMember),
      );
  }

  #remember(): void {
    const { graph, writeSet } = this.#run;
    const { generation } = graph.keyed;
    this.#snapshot = { epoch: writeSet.epoch, generation, position: graph.keyed.changePosition() };
  }

  /** Yields an empty page for each entity, at which the caller can pause. */
  *#add(keys: readonly Key[]): Pages {
    const { graph, writeSet } = this.#run;
    const records = this.#lookup.entity === "node" ? graph.keyed.nodes : graph.keyed.edges;
    const columns = this.#properties.map((name) => records.column(name));
    for (const key of keys) {
      yield NO_KEYS;
      writeSet.hits += columns.length;
      const group = equalityKey(columns.map((column) => column.get(key)));
      if (group === undefined || this.#table === undefined) continue;
      if (this.#memory.addEntry(group))
        this.#table.set(group, withKey(this.#table.get(group), key));
      else {
        this.#table = undefined;
        this.#spent = -Infinity;
      }
    }
  }

  readonly #isMember = (key: Key): boolean => {
    const { entity, name } = this.#lookup;
    const { graph, writeSet } = this.#run;
    if (!writeSet.isBatched) return true;
    if (name === undefined)
      return graph.keyed[entity === "node" ? "nodes" : "edges"].record(key) !== undefined;
    return (entity === "node" ? graph.keyed.labels(key) : graph.keyed.types(key)).includes(name);
  };
}

function withKey(known: Key | Key[] | undefined, key: Key): Key | Key[] {
  if (known === undefined) return key;
  const keys = typeof known === "number" ? [known] : known;
  const at = keys.findLastIndex((one) => one <= key);
  if (keys[at] !== key) keys.splice(at + 1, 0, key);
  return keys;
}
