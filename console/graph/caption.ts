import type { GraphNode } from "../values/entities.js";
import { literal } from "../values/literal.js";

const CAPTION_KEYS = ["name", "title", "id"];

/** The text that names a node: a likely property, else the first one, else a label or the id. */
export function captionOf({ id, labels, properties }: GraphNode): string {
  const key = CAPTION_KEYS.find((name) => Object.hasOwn(properties, name));
  const value = key === undefined ? Object.values(properties)[0] : properties[key];
  if (value === undefined) return labels[0] ?? id;
  return typeof value === "string" ? value.slice(0, 100) : literal(value, 100);
}
