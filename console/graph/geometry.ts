import type { PlacedEdge, Point } from "./layout.ts";

export const NODE_RADIUS = 14;
const LANE_WIDTH = 34;
const MARGIN = 56;
const FIT_SCALE_MAX = 1.25;

/** The point of the drawing at the centre of the panel, and the pixels per unit. */
export interface Camera extends Point {
  readonly scale: number;
}

export function fitCamera(points: readonly Point[], width: number, height: number): Camera {
  const [xs, ys] = [points.map(({ x }) => x), points.map(({ y }) => y)];
  const [left, right, top, bottom] = [
    Math.min(...xs),
    Math.max(...xs),
    Math.min(...ys),
    Math.max(...ys),
  ];
  const scale = Math.min(
    FIT_SCALE_MAX,
    width / (right - left + 2 * MARGIN),
    height / (bottom - top + 2 * MARGIN),
  );
  return { x: (left + right) / 2, y: (top + bottom) / 2, scale };
}

/** The point at `distance` from `from`, in the direction of `to`. */
function towards(from: Point, to: Point, distance: number): Point {
  const ratio = distance / (Math.hypot(to.x - from.x, to.y - from.y) || 1);
  return { x: from.x + (to.x - from.x) * ratio, y: from.y + (to.y - from.y) * ratio };
}

/** Returns the SVG path of a relationship, and the transform that places its caption upright. */
export function edgeShape({ source, target, lane }: PlacedEdge): { path: string; caption: string } {
  const { x, y } = source;
  if (source === target) {
    const size = 52 + lane * 22;
    return {
      path: `M${x - 8},${y - 12}C${x - size / 1.4},${y - size} ${x + size / 1.4},${y - size} ${x + 10},${y - 14}`,
      caption: `translate(${x},${y - size * 0.75 - 3})`,
    };
  }
  const [dx, dy] = [target.x - x, target.y - y];
  // Lanes alternate sides, whichever way each relationship points.
  const side = (lane % 2 === 0 ? 1 : -1) * (source.id < target.id ? 1 : -1);
  const bend = (side * Math.ceil(lane / 2) * LANE_WIDTH) / (Math.hypot(dx, dy) || 1);
  const control = { x: x + dx / 2 - dy * bend, y: y + dy / 2 + dx * bend };
  const [start, end] = [
    towards(source, control, NODE_RADIUS + 1),
    towards(target, control, NODE_RADIUS + 3),
  ];
  const degrees = (Math.atan(dy / (dx || 1e-9)) * 180) / Math.PI;
  return {
    path: `M${start.x},${start.y}Q${control.x},${control.y} ${end.x},${end.y}`,
    caption: `translate(${x + dx / 2 - (dy * bend) / 2},${y + dy / 2 + (dx * bend) / 2}) rotate(${degrees})`,
  };
}
