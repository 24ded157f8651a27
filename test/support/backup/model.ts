import { NO_POSITION } from "../../../pkg/base/index.ts";
import type { GraphReader, Operation } from "../../../pkg/storage/index.ts";

const SHARED_NODES = 6;

/** A graph as sorted lines, for comparison. */
export type GraphLines = readonly string[];

/**
 * A workload with a naive model. Each write creates a marker node of its own, whose version in the
 * live database tells whether the write survived, and at which position.
 */
export class BackupModel {
  #writes = new Map<string, readonly Operation[]>();
  #positions = new Map<string, number>();

  /** @param isMarkerOnly - for another region, whose writes must not conflict with this one's */
  nextWrite(below: (bound: number) => number, isMarkerOnly = false): readonly Operation[] {
    const number = this.#writes.size;
    const [id, shared] = [`w${number}`, `s${below(SHARED_NODES)}`];
    const operations: Operation[] = [{ op: "put_node", id, labels: ["Write"], properties: {} }];
    if (!isMarkerOnly) {
      operations.push({ op: "put_node", id: shared, labels: [], properties: { number } });
      operations.push(
        below(4) === 0
          ? { op: "delete_node", id: shared, detach: true }
          : { op: "put_edge", id: `e${number}`, from: id, to: shared, type: "SET", properties: {} },
      );
    }
    this.#writes.set(id, operations);
    return operations;
  }

  /** Replaces the surviving writes with these markers of the live database. */
  observe(markers: readonly { readonly id: string; readonly version: number }[]): void {
    this.#positions = new Map(markers.map(({ id, version }) => [id, version]));
  }

  /** The same writes in another history, in which these markers survive. */
  with(markers: Parameters<BackupModel["observe"]>[0]): BackupModel {
    const other = new BackupModel();
    other.#writes = this.#writes;
    other.observe(markers);
    return other;
  }

  get lastPosition(): number {
    return Math.max(0, ...this.#positions.values());
  }

  positions(): number[] {
    return [...this.#positions.values()];
  }

  at(position: number): GraphLines {
    const nodes = new Map<string, string>();
    const edges = new Map<string, { from: string; to: string }>();
    const due = [...this.#positions].filter(([, at]) => at <= position).sort((a, b) => a[1] - b[1]);
    for (const operation of due.flatMap(([id]) => this.#writes.get(id) ?? [])) {
      if (operation.op === "put_node")
        nodes.set(operation.id, JSON.stringify(operation.properties));
      if (operation.op === "put_edge") edges.set(operation.id, operation);
      if (operation.op !== "delete_node") continue;
      nodes.delete(operation.id);
      for (const [id, { to }] of edges) if (to === operation.id) edges.delete(id);
    }
    return [
      ...[...nodes].map(([id, properties]) => `${id} ${properties}`),
      ...[...edges].map(([id, { from, to }]) => `${id} ${from}->${to}`),
    ].sort();
  }
}

export async function readMarkers(graph: GraphReader) {
  return (await graph.findNodes({ label: "Write", limit: 10_000 }, NO_POSITION)).items;
}

export async function readGraph(graph: GraphReader): Promise<GraphLines> {
  const lines: string[] = [];
  for (const node of (await graph.findNodes({ limit: 10_000 }, NO_POSITION)).items) {
    lines.push(`${node.id} ${JSON.stringify(node.properties)}`);
    if (node.labels.length > 0) continue;
    const query = { nodeId: node.id, direction: "both", limit: 10_000 } as const;
    for (const { id, from, to } of (await graph.findEdges(query, NO_POSITION)).items)
      lines.push(`${id} ${from}->${to}`);
  }
  const { nodes, edges } = await graph.counts(NO_POSITION);
  if (nodes + edges !== lines.length) lines.push(`the store counts ${nodes + edges} records`);
  return lines.sort();
}
