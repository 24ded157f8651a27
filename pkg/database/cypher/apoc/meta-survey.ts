/** Samples the graph to learn which properties and relationships each label has. */

import type { Key } from "../../../storage/keyed-graph.ts";
import type { Value } from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import { Neighbors } from "../graph/neighbors.ts";
import { badArgument, Config } from "./config.ts";
import { linksOf, nodesWith, OUTGOING, typeOf } from "./graph-access.ts";
import { metaType } from "./meta-types.ts";
import type { Pausing } from "./nested-query.ts";

const DEFAULT_SAMPLE = 1_000;

export function sampleSize(config: Pick<Config<"sample">, "limit">): number {
  const sample = config.limit("sample", DEFAULT_SAMPLE);
  if (sample === 0) throw badArgument("sample must be positive, or -1 for all nodes");
  return sample;
}

/** The distance between the sampled nodes of a label. */
export const sampleStride = (run: ExecutionState, label: string, sample: number): number =>
  Math.max(1, Math.floor(run.graph.keyed.statistics.count("node", label) / sample));

export interface PropertyUse {
  /** The type of the first value seen. */
  readonly type: string;
  count: number;
  /** The labels of the first node that has the property. */
  readonly labels: readonly string[];
}

export type PropertyUses = Map<string, PropertyUse>;

/** The outgoing relationships of one type, over the sampled nodes of a label that have any. */
export interface RelationshipUse {
  nodes: number;
  outgoing: number;
  /** The incoming relationships of that type at the same nodes. */
  incoming: number;
  readonly endLabels: Set<string>;
}

export interface LabelUse {
  count: number;
  readonly properties: PropertyUses;
  readonly relationships: Map<string, RelationshipUse>;
}

interface Subgraph {
  readonly nodes: readonly Key[];
  readonly edges: ReadonlySet<Key>;
}

export class MetaSurvey {
  readonly labels = new Map<string, LabelUse>();
  /** The properties of each relationship type. */
  readonly types = new Map<string, PropertyUses>();
  readonly #run: ExecutionState;
  readonly #sample: number;
  readonly #maxRels: number;
  readonly #within: Subgraph | undefined;

  /** @param within - the entities to read; default: all */
  constructor(run: ExecutionState, given: Value | undefined, within?: Subgraph) {
    const config = new Config(given, ["sample", "maxRels"]);
    this.#run = run;
    this.#sample = sampleSize(config);
    this.#maxRels = config.limit("maxRels");
    this.#within = within;
  }

  /** Reads evenly spaced nodes of each label, at least `sample` of them. */
  *read(): Pausing<this> {
    const run = this.#run;
    for (const label of run.writeSet.labels()) {
      const use: LabelUse = { count: 0, properties: new Map(), relationships: new Map() };
      const listed = this.#within?.nodes.filter((node) => run.graph.labels(node)?.includes(label));
      const stride = listed
        ? Math.max(1, Math.floor(listed.length / this.#sample))
        : sampleStride(run, label, this.#sample);
      for (const node of listed ?? nodesWith(run, label)) {
        if (run.isDue()) yield null;
        if (use.count++ % stride !== 0) continue;
        yield* this.#addRelationships(node, use.relationships);
        this.#addProperties("node", node, use.properties);
      }
      if (use.count > 0) this.labels.set(label, use);
    }
    return this;
  }

  #addProperties(kind: "node" | "edge", key: Key, uses: PropertyUses): void {
    const entity = this.#run.graph.content(kind, key);
    const labels = entity?.kind === "node" ? entity.labels : [];
    for (const [name, value] of entity?.properties ?? []) {
      const use = uses.get(name) ?? { type: metaType(value), count: 0, labels };
      use.count += 1;
      uses.set(name, use);
    }
  }

  #countIncoming(node: Key, type: string): number {
    const incoming = new Neighbors(this.#run.writeSet, { direction: "in", types: [type] });
    incoming.start(node);
    if (this.#within === undefined) return incoming.count();
    let count = 0;
    while (incoming.next()) count += Number(this.#within.edges.has(incoming.edge));
    return count;
  }

  *#addRelationships(node: Key, uses: LabelUse["relationships"]): Pausing<void> {
    const run = this.#run;
    const degrees = new Map<string, number>();
    for (const { edge, end } of linksOf(run, node, OUTGOING)) {
      if (run.isDue()) yield null;
      if (this.#within?.edges.has(edge) === false) continue;
      const type = typeOf(run, edge);
      const use = uses.get(type) ?? { nodes: 0, outgoing: 0, incoming: 0, endLabels: new Set() };
      const degree = (degrees.get(type) ?? 0) + 1;
      uses.set(type, use);
      degrees.set(type, degree);
      use.outgoing += 1;
      if (degree === 1) {
        use.incoming += this.#countIncoming(node, type);
        use.nodes += 1;
      }
      if (degree > this.#maxRels) continue;
      for (const label of run.graph.labels(end) ?? []) use.endLabels.add(label);
      const properties = this.types.get(type) ?? new Map();
      this.types.set(type, properties);
      this.#addProperties("edge", edge, properties);
    }
  }
}
