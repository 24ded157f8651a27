import { useLayoutEffect, useState } from "preact/hooks";
import { shorten } from "../ui/format.ts";
import { IconButton } from "../ui/icon.tsx";
import { type CaptionChoices, captionOf } from "./caption.ts";
import { colorOf } from "./colors.ts";
import { edgeShape, NODE_RADIUS } from "./geometry.ts";
import { largestHubs } from "./hubs.ts";
import type { Layout, PlacedEdge, PlacedNode } from "./layout.ts";
import { useCamera } from "./use-camera.ts";

export type Selection = PlacedNode | PlacedEdge;

interface CanvasProps {
  readonly layout: Layout;
  readonly captions: CaptionChoices;
  readonly selected: Selection | undefined;
  onSelect(selection: Selection | undefined): void;
  onExpand(node: PlacedNode): void;
}

const FRAME_BUDGET_MS = 24;
/** Captions are unreadable below these scales, and cost most of the drawing time. */
const NODE_CAPTION_SCALE = 0.4;
const EDGE_CAPTION_SCALE = 0.7;
/** With more relationships than this, their captions overlap unless the user zooms in. */
const SPARSE_EDGES_MAX = 40;
const STEPS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowUp: -1,
  ArrowRight: 1,
  ArrowDown: 1,
};

const ARROWHEAD = (
  <marker
    id="arrow"
    viewBox="0 0 8 8"
    refX={7}
    refY={4}
    markerWidth={8}
    markerHeight={8}
    markerUnits="userSpaceOnUse"
    orient="auto"
  >
    <path d="M0 .8 8 4 0 7.2z" />
  </marker>
);

/** Runs the layout after each change of the graph, a slice per frame. */
function useAnimation(layout: Layout): void {
  const [, setFrame] = useState(0);
  useLayoutEffect(() => {
    let request = 0;
    const step = () => {
      if (!layout.step(FRAME_BUDGET_MS)) request = requestAnimationFrame(step);
      setFrame((frame) => frame + 1);
    };
    step();
    return () => cancelAnimationFrame(request);
  }, [layout, layout.nodes.size, layout.edges.size]);
}

/** The drawing is one tab stop: arrow keys move between nodes, Enter expands, Escape deselects. */
export function GraphCanvas(props: CanvasProps) {
  const { layout, selected, onSelect } = props;
  const camera = useCamera(layout);
  useAnimation(layout);
  const nodes = [...layout.nodes.values()];
  const edgeCaptionScale = EDGE_CAPTION_SCALE * (layout.edges.size > SPARSE_EDGES_MAX ? 2 : 1);
  const tabStop = nodes.find((node) => node === selected) ?? nodes[0]!;
  const onKeyDown = (event: KeyboardEvent) => {
    const elements = [...camera.svg.current!.querySelectorAll<SVGElement>(".node")];
    const at = elements.indexOf(event.target as SVGElement);
    const step = STEPS[event.key];
    if (at < 0) return;
    if (step !== undefined) elements[(at + step + nodes.length) % nodes.length]?.focus();
    else if (event.key === "Enter" || event.key === " ") props.onExpand(nodes[at]!);
    else if (event.key === "Escape") onSelect(undefined);
    else return;
    event.preventDefault();
  };
  const onWheel = (event: WheelEvent) => {
    event.preventDefault();
    camera.zoom(Math.exp(-event.deltaY / 500));
  };
  return (
    <div class="canvas">
      <svg
        ref={camera.svg}
        viewBox={camera.viewBox}
        style={{ "--scale": camera.scale }}
        aria-label="Graph"
        onKeyDown={onKeyDown}
        onWheel={onWheel}
        onPointerDown={camera.drag}
      >
        {ARROWHEAD}
        <g>
          {[...layout.edges.values()].map((edge) => (
            <Edge
              key={edge.id}
              {...props}
              edge={edge}
              hasCaption={camera.scale >= edgeCaptionScale}
            />
          ))}
        </g>
        <g>
          {nodes.map((node) => (
            <Node
              key={node.id}
              {...props}
              node={node}
              camera={camera}
              isTabStop={node === tabStop}
            />
          ))}
        </g>
        {camera.scale < NODE_CAPTION_SCALE && <HubCaptions {...props} scale={camera.scale} />}
      </svg>
      <div class="zoom">
        <IconButton icon="plus" label="Zoom in" onClick={() => camera.zoom(1.4)} />
        <IconButton icon="minus" label="Zoom out" onClick={() => camera.zoom(1 / 1.4)} />
        <IconButton icon="fit" label="Fit the graph" onClick={camera.fit} />
      </div>
    </div>
  );
}

/** The captions of a drawing that has room for only a few. They are drawn above all nodes. */
function HubCaptions({ layout, captions, scale }: CanvasProps & { readonly scale: number }) {
  return (
    <g class="hub-captions">
      {largestHubs(layout, scale).map((node) => (
        <text key={node.id} x={node.x} y={node.y + NODE_RADIUS + 6}>
          {shorten(captionOf(node, captions), 20)}
        </text>
      ))}
    </g>
  );
}

function Edge({
  edge,
  hasCaption,
  selected,
  onSelect,
}: CanvasProps & { readonly edge: PlacedEdge; readonly hasCaption: boolean }) {
  const { path, caption } = edgeShape(edge);
  const isActive = selected === edge || selected === edge.source || selected === edge.target;
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the inspector has a button for each relationship
    <g class={isActive ? "edge active" : "edge"} onClick={() => onSelect(edge)}>
      <path class="target" d={path} />
      <path d={path} marker-end="url(#arrow)" />
      {hasCaption && <text transform={caption}>{shorten(edge.type, 16)}</text>}
    </g>
  );
}

interface NodeProps extends CanvasProps {
  readonly node: PlacedNode;
  readonly camera: ReturnType<typeof useCamera>;
  readonly isTabStop: boolean;
}

function Node({ node, camera, isTabStop, captions, selected, onSelect, onExpand }: NodeProps) {
  const caption = captionOf(node, captions);
  const onFocus = (event: Event) => {
    // Selecting opens the inspector and resizes the drawing, which must not happen mid-click.
    if (!(event.currentTarget as Element).matches(":focus-visible")) return;
    onSelect(node);
    camera.reveal(node);
  };
  return (
    // biome-ignore lint/a11y/useSemanticElements: SVG has no button element
    <g
      class={node === selected ? "node selected" : "node"}
      transform={`translate(${node.x},${node.y})`}
      role="button"
      aria-label={caption}
      tabindex={isTabStop ? 0 : -1}
      onFocus={onFocus}
      onPointerDown={(event) => camera.drag(event, node)}
      onClick={() => camera.wasDragged.current || onExpand(node)}
    >
      <circle class="ring" r={NODE_RADIUS + 4} />
      <circle r={NODE_RADIUS} fill={colorOf(node.labels[0])} />
      {camera.scale >= NODE_CAPTION_SCALE && (
        <text y={NODE_RADIUS + 6}>{shorten(caption, 20)}</text>
      )}
    </g>
  );
}
