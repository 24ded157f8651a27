import {
  forceCollide,
  forceLink,
  forceManyBody,
  forceSimulation,
  forceX,
  forceY,
  type SimulationNodeDatum,
} from "d3-force";
import type { GraphEdge, GraphNode, Subgraph } from "../values/entities.ts";

export const NODES_MAX = 500;
export const EDGES_MAX = 1_500;
/** The angle that spreads points on a spiral most evenly. */
const GOLDEN_ANGLE = Math.PI * (3 - Math.sqrt(5));

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface PlacedNode extends GraphNode, SimulationNodeDatum {
  x: number;
  y: number;
}

export interface PlacedEdge extends GraphEdge {
  readonly source: PlacedNode;
  readonly target: PlacedNode;
  /** Counts the earlier relationships between the same two nodes, so that each gets its own curve. */
  readonly lane: number;
}

function onSpiral(origin: Point, at: number): Point {
  const radius = 24 * Math.sqrt(at + 1);
  const angle = at * GOLDEN_ANGLE;
  return { x: origin.x + radius * Math.cos(angle), y: origin.y + radius * Math.sin(angle) };
}

/** The drawn part of a graph, with a force-directed layout. It holds a bounded number of entities. */
export class Layout {
  readonly nodes = new Map<string, PlacedNode>();
  readonly edges = new Map<string, PlacedEdge>();
  readonly #lanes = new Map<string, number>();
  readonly #simulation = forceSimulation<PlacedNode>()
    .force("charge", forceManyBody().strength(-520))
    .force("collide", forceCollide(30))
    // The stronger vertical force makes the drawing wide, like its panel.
    .force("x", forceX().strength(0.03))
    .force("y", forceY().strength(0.05))
    .stop();

  get isFull(): boolean {
    return this.nodes.size >= NODES_MAX || this.edges.size >= EDGES_MAX;
  }

  /** Adds what fits, around `origin`. A relationship is added only if both its nodes are drawn. */
  add({ nodes, edges }: Subgraph, origin: Point = { x: 0, y: 0 }): void {
    const before = this.nodes.size + this.edges.size;
    for (const [at, node] of nodes.entries()) {
      if (this.nodes.size >= NODES_MAX) break;
      if (this.nodes.has(node.id)) continue;
      this.nodes.set(node.id, { ...node, ...onSpiral(origin, at) });
    }
    for (const edge of edges) {
      const [source, target] = [this.nodes.get(edge.from), this.nodes.get(edge.to)];
      if (!source || !target || this.edges.has(edge.id) || this.edges.size >= EDGES_MAX) continue;
      const pair = JSON.stringify([edge.from, edge.to].sort());
      const lane = this.#lanes.get(pair) ?? 0;
      this.#lanes.set(pair, lane + 1);
      this.edges.set(edge.id, { ...edge, source, target, lane });
    }
    if (this.nodes.size + this.edges.size === before) return;
    const links = [...this.edges.values()].filter(
      ({ from, to, lane }) => from !== to && lane === 0,
    );
    this.#simulation
      .nodes([...this.nodes.values()])
      .force("link", forceLink(links).distance(100))
      .alpha(before === 0 ? 1 : 0.6);
  }

  /** Starts from scratch, because a layout that settled without its relationships stays tangled. */
  restart(): void {
    for (const [at, node] of [...this.nodes.values()].entries())
      Object.assign(node, onSpiral({ x: 0, y: 0 }, at), { vx: 0, vy: 0 });
    this.#simulation.alpha(1);
  }

  edgesOf(id: string): readonly PlacedEdge[] {
    return [...this.edges.values()].filter(({ from, to }) => from === id || to === id);
  }

  /** Moves a node, and keeps it there in later layouts. */
  pin(node: PlacedNode, { x, y }: Point): void {
    Object.assign(node, { x, y, fx: x, fy: y });
  }

  /**
   * Advances the layout for about `budgetMs`, so that a large graph never blocks input for long.
   * @returns whether it has settled
   */
  step(budgetMs: number): boolean {
    const endMs = performance.now() + budgetMs;
    const isSettled = () => this.#simulation.alpha() < 0.005;
    while (!isSettled() && performance.now() < endMs) this.#simulation.tick();
    return isSettled();
  }
}
