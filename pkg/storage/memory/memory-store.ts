import { compareUtf8 } from "../../base/index.ts";
import type { AppliedRow, AppliedRows } from "../apply/state-engine.ts";
import { valueKey } from "../canonical.ts";
import type { CheckEdges, CheckNodes } from "../graph/graph.ts";
import type { GraphStore } from "../graph/graph-rules.ts";
import { matchesEdge } from "../graph/queries.ts";
import { type EdgeRecord, type IndexRecord, indexId, type NodeRecord } from "../graph/records.ts";
import { upToChars } from "../graph/write-set.ts";
import { definitionOf, entryKey, isDefinition } from "../index/definitions.ts";
import { scanCovered } from "../index/membership.ts";
import { MemoryTableRows } from "./memory-table-rows.ts";

/** Results are sorted wherever map insertion order could differ between replicas. */
export class MemoryStore implements GraphStore, AppliedRows {
  readonly nodes = new Map<string, NodeRecord>();
  readonly edges = new Map<string, EdgeRecord>();
  readonly indexes = new Map<string, IndexRecord>();
  readonly #edgesByNode = new Map<string, Set<string>>();
  readonly tableRows = new MemoryTableRows();
  rows: AppliedRow[] = [];

  node(id: string): NodeRecord | undefined {
    return this.nodes.get(id);
  }

  edge(id: string): EdgeRecord | undefined {
    return this.edges.get(id);
  }

  index(label: string, property: string): IndexRecord | undefined {
    return this.indexes.get(indexId({ label, property }));
  }

  definitions(): readonly IndexRecord[] {
    return [...this.indexes.values()].filter(isDefinition);
  }

  idsWithKey(definition: IndexRecord, key: string, limit: number): readonly string[] {
    return [...scanCovered(definitionOf(definition), this)]
      .filter(({ properties }) => entryKey(definition, JSON.parse(properties)) === key)
      .slice(0, limit)
      .map(({ id }) => id);
  }

  isProvenByIndex(): boolean {
    return false;
  }

  nodesWithLabel(label: string, after: string, limit: number): readonly NodeRecord[] {
    return [...this.nodes.values()]
      .filter(({ id, labels }) => compareUtf8(id, after) > 0 && JSON.parse(labels).includes(label))
      .sort((a, b) => compareUtf8(a.id, b.id))
      .slice(0, limit);
  }

  edgesWithType(type: string, after: string, limit: number): readonly EdgeRecord[] {
    return [...this.edges.values()]
      .filter((edge) => edge.type === type && compareUtf8(edge.id, after) > 0)
      .sort((a, b) => compareUtf8(a.id, b.id))
      .slice(0, limit);
  }

  edgesOf(nodeId: string, limit: number, charsMax = Infinity): readonly EdgeRecord[] {
    const ids = [...(this.#edgesByNode.get(nodeId) ?? [])].sort(compareUtf8).slice(0, limit);
    const edges = ids.map((id) => this.edges.get(id) as EdgeRecord);
    return upToChars(edges, charsMax);
  }

  checkedNodes(check: CheckNodes, limit: number): readonly number[] | undefined {
    const { label, property } = check;
    const key = valueKey(check.value);
    const labelled = [...this.nodes.values()].filter((n) => JSON.parse(n.labels).includes(label));
    if (this.index(label, property) === undefined && labelled.length > limit) return undefined;
    return labelled
      .filter(({ properties }) => {
        const found = JSON.parse(properties);
        return Object.hasOwn(found, property) && valueKey(found[property]) === key;
      })
      .slice(0, limit)
      .map(({ version }) => version);
  }

  checkedEdges(check: CheckEdges, limit: number): readonly number[] {
    const query = { ...check, nodeId: check.node, limit };
    return this.edgesOf(check.node, Number.POSITIVE_INFINITY)
      .filter((edge) => matchesEdge(edge, query))
      .slice(0, limit)
      .map(({ version }) => version);
  }

  changeNode(id: string, _before: NodeRecord | undefined, after: NodeRecord | undefined): void {
    if (after === undefined) this.nodes.delete(id);
    else this.nodes.set(id, after);
  }

  changeEdge(id: string, before: EdgeRecord | undefined, after: EdgeRecord | undefined): void {
    for (const end of before === undefined ? [] : [before.from, before.to]) {
      this.#edgesByNode.get(end)?.delete(id);
    }
    if (after === undefined) {
      this.edges.delete(id);
      return;
    }
    this.edges.set(id, after);
    for (const end of [after.from, after.to]) {
      const ids = this.#edgesByNode.get(end);
      if (ids === undefined) this.#edgesByNode.set(end, new Set([id]));
      else ids.add(id);
    }
  }

  changeIndex(before: IndexRecord | undefined, after: IndexRecord | undefined): void {
    if (before !== undefined) this.indexes.delete(indexId(before));
    if (after !== undefined) this.indexes.set(indexId(after), after);
  }

  appendApplied(row: AppliedRow): void {
    this.rows.push(row);
  }

  appliedRow(index: number): AppliedRow | undefined {
    return this.rows.find((row) => row.firstIndex <= index && index <= row.lastIndex);
  }

  dropApplied(upTo: number): void {
    const first = this.rows[0];
    if (first === undefined || first.lastIndex > upTo) return;
    this.rows = this.rows.filter((row) => row.lastIndex > upTo);
  }
}
