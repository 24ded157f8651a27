import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Camera, fitCamera } from "./geometry.ts";
import type { Layout, PlacedNode, Point } from "./layout.ts";

/** A pointer that moves fewer pixels than this clicks instead of dragging. */
const DRAG_PX = 4;

/** Panning, zooming and dragging. The camera fits the whole graph until the user moves it. */
export function useCamera(layout: Layout) {
  const svg = useRef<SVGSVGElement>(null);
  const [size, setSize] = useState({ width: 800, height: 500 });
  const [manual, setManual] = useState<Camera>();
  const wasDragged = useRef(false);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => {
      const { width, height } = entry!.contentRect;
      if (width > 0 && height > 0) setSize({ width, height });
    });
    observer.observe(svg.current!);
    return () => observer.disconnect();
  }, []);
  const camera = manual ?? fitCamera([...layout.nodes.values()], size.width, size.height);
  const [width, height] = [size.width / camera.scale, size.height / camera.scale];

  const drag = (down: PointerEvent, node?: PlacedNode) => {
    if (down.button !== 0) return;
    down.stopPropagation();
    wasDragged.current = false;
    const { x, y } = node ?? camera;
    const listening = new AbortController();
    const move = ({ clientX, clientY }: PointerEvent) => {
      const [dx, dy] = [clientX - down.clientX, clientY - down.clientY];
      wasDragged.current ||= Math.hypot(dx, dy) >= DRAG_PX;
      if (!wasDragged.current) return;
      if (node) layout.pin(node, { x: x + dx / camera.scale, y: y + dy / camera.scale });
      setManual(
        node ? { ...camera } : { ...camera, x: x - dx / camera.scale, y: y - dy / camera.scale },
      );
    };
    addEventListener("pointermove", move, { signal: listening.signal });
    for (const end of ["pointerup", "pointercancel"])
      addEventListener(end, () => listening.abort(), { signal: listening.signal });
  };
  return {
    svg,
    drag,
    wasDragged,
    scale: camera.scale,
    viewBox: `${camera.x - width / 2} ${camera.y - height / 2} ${width} ${height}`,
    fit: () => setManual(undefined),
    zoom: (factor: number) =>
      setManual({ ...camera, scale: Math.min(4, Math.max(0.05, camera.scale * factor)) }),
    /** Centres a point that is out of view, such as a node that the keyboard selected. */
    reveal({ x, y }: Point): void {
      const isVisible = Math.abs(x - camera.x) < width / 2 && Math.abs(y - camera.y) < height / 2;
      if (!isVisible) setManual({ ...camera, x, y });
    },
  };
}
