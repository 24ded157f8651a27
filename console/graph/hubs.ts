import type { Layout, PlacedNode } from "./layout.ts";

const HUBS_MAX = 16;
/** The screen area of one caption, in pixels. */
const CAPTION_WIDTH = 100;
const CAPTION_HEIGHT = 18;

/** The nodes with the most relationships whose captions do not overlap at this scale. */
export function largestHubs({ nodes, edges }: Layout, scale: number): readonly PlacedNode[] {
  const degrees = new Map([...nodes.values()].map((node) => [node, 0]));
  for (const { source, target } of edges.values())
    for (const end of [source, target]) degrees.set(end, (degrees.get(end) ?? 0) + 1);
  const hubs: PlacedNode[] = [];
  for (const [node] of [...degrees].sort((a, b) => b[1] - a[1])) {
    const overlaps = ({ x, y }: PlacedNode): boolean =>
      Math.abs(x - node.x) * scale < CAPTION_WIDTH && Math.abs(y - node.y) * scale < CAPTION_HEIGHT;
    if (!hubs.some(overlaps)) hubs.push(node);
    if (hubs.length === HUBS_MAX) break;
  }
  return hubs;
}
