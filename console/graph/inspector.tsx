import type { Problem } from "../api/types.ts";
import { Facts } from "../ui/card.tsx";
import { count, number } from "../ui/format.ts";
import { IconButton } from "../ui/icon.tsx";
import { Failure } from "../ui/states.tsx";
import { plainKey } from "../values/entities.ts";
import { literal } from "../values/literal.ts";
import { type CaptionChoice, type CaptionChoices, captionLabels, captionOf } from "./caption.ts";
import { CaptionPicker } from "./caption-picker.tsx";
import { colorOf } from "./colors.ts";
import type { Selection } from "./graph-canvas.tsx";
import { EDGES_MAX, type Layout, NODES_MAX, type PlacedNode } from "./layout.ts";

const PROPERTIES_MAX = 200;

export interface Expansion {
  /** The node's relationships in the database; undefined until it has been expanded. */
  readonly degree?: number | undefined;
  readonly isLoading?: boolean;
  readonly problem?: Problem;
}

interface InspectorProps {
  readonly layout: Layout;
  readonly selected: Selection;
  readonly expansion: Expansion | undefined;
  readonly captions: CaptionChoices;
  onCaption(label: string, choice: CaptionChoice | undefined): void;
  onSelect(selection: Selection | undefined): void;
  onExpand(node: PlacedNode): void;
}

export function Inspector(props: InspectorProps) {
  const { selected, captions, onSelect } = props;
  const isNode = "labels" in selected;
  const properties = Object.entries(selected.properties);
  return (
    <aside class="inspector" aria-label="Details">
      <header>
        <h2>{isNode ? captionOf(selected, captions) : selected.type}</h2>
        <IconButton icon="close" label="Close the details" onClick={() => onSelect(undefined)} />
      </header>
      <div class="chips">
        {isNode
          ? selected.labels.map((label) => (
              <span key={label} class="chip">
                <span class="dot" style={{ background: colorOf(label) }} />
                <span>{label}</span>
              </span>
            ))
          : `${captionOf(selected.source, captions)} → ${captionOf(selected.target, captions)}`}
      </div>
      <Facts
        facts={[
          ["<id>", selected.id],
          ...properties
            .slice(0, PROPERTIES_MAX)
            .map(([key, value]) => [plainKey(key), literal(value)] as const),
        ]}
      />
      {properties.length > PROPERTIES_MAX && (
        <p class="muted">
          {count(properties.length - PROPERTIES_MAX, "more property", "more properties")}
        </p>
      )}
      {isNode && <h3>Caption</h3>}
      {isNode &&
        captionLabels(selected).map((label) => (
          <CaptionPicker key={label} {...props} label={label} />
        ))}
      {isNode && <Relationships {...props} node={selected} />}
    </aside>
  );
}

/** The degree is read outside an open transaction, and later than the result. */
function drawnText(drawn: number, degree: number | undefined): string {
  if (degree === undefined) return `${number(drawn)} drawn`;
  if (degree < drawn) return `${number(drawn)} drawn; the committed data has ${number(degree)}`;
  return `${number(drawn)} of ${number(degree)} drawn`;
}

function Relationships({
  node,
  layout,
  captions,
  expansion = {},
  onSelect,
  onExpand,
}: InspectorProps & { readonly node: PlacedNode }) {
  const edges = layout.edgesOf(node.id);
  const { degree, isLoading, problem } = expansion;
  const hasMore = degree === undefined || edges.length < degree;
  return (
    <>
      <h3>Relationships</h3>
      <p class="muted" role="status">
        {drawnText(edges.length, degree)}
        {hasMore &&
          layout.isFull &&
          `. The drawing holds at most ${number(NODES_MAX)} nodes and ${number(EDGES_MAX)} relationships.`}
      </p>
      {problem && <Failure problem={problem} />}
      {hasMore && !layout.isFull && (
        <button type="button" aria-disabled={isLoading === true} onClick={() => onExpand(node)}>
          {isLoading && <span class="spinner" />}
          {degree === undefined ? "Expand" : "Draw more"}
        </button>
      )}
      <div>
        {edges.map((edge) => (
          <button key={edge.id} type="button" class="recall" onClick={() => onSelect(edge)}>
            <span class="muted">
              {edge.source === node ? `${edge.type} → ` : `← ${edge.type} `}
            </span>
            {captionOf(edge.source === node ? edge.target : edge.source, captions)}
          </button>
        ))}
      </div>
    </>
  );
}
