import { CAPTION_CHARS_MAX, captionKey } from "../../pkg/base/caption.ts";
import type { Json } from "../api/types.ts";
import { type GraphNode, isMap, tagOf } from "../values/entities.ts";
import { literal } from "../values/literal.ts";

/** A property, by its key in the `exact` format; the element id; or the label. */
export type CaptionChoice = `property:${string}` | "id" | "label";
/** By label. The empty string stands for the nodes without one. */
export type CaptionChoices = ReadonlyMap<string, CaptionChoice>;

export const captionLabels = ({ labels }: Pick<GraphNode, "labels">): readonly string[] =>
  labels.length > 0 ? labels : [""];

/** The text that names a node: the choice for its first label that has one, else a likely property. */
export function captionOf(node: GraphNode, choices: CaptionChoices): string {
  const { id, labels, properties } = node;
  for (const label of captionLabels(node)) {
    const choice = choices.get(label);
    if (choice === "id") return id;
    if (choice === "label") return label;
    const key = choice?.slice("property:".length);
    if (key !== undefined && Object.hasOwn(properties, key)) return textOf(properties[key]!);
  }
  const key = captionKey(labels, properties);
  return key === undefined ? (labels[0] ?? id) : textOf(properties[key]!);
}

function textOf(value: Json): string {
  const content = isMap(value) ? tagOf(value)?.[1] : value;
  return typeof content === "string"
    ? content.slice(0, CAPTION_CHARS_MAX)
    : literal(value, CAPTION_CHARS_MAX);
}
