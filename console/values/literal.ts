import type { Json, JsonMap } from "../api/types.ts";
import {
  type GraphEdge,
  type GraphNode,
  isList,
  isMap,
  plainKey,
  type Subgraph,
  tagOf,
} from "./entities.ts";

/** Quotes a label, type or key for a Cypher statement, if it needs quotes. */
export function quoteName(name: string): string {
  return /^[\p{L}_][\p{L}\d_]*$/u.test(name) ? name : `\`${name.replaceAll("`", "``")}\``;
}

/**
 * Formats a value of the API's `exact` format in Cypher's notation. The work is bounded by
 * `charsMax`; a longer text ends with the note that it was truncated.
 */
export function literal(value: Json, charsMax = 2_000): string {
  let text = "";
  for (const part of parts(value)) {
    text += part;
    if (text.length > charsMax) return `${text.slice(0, charsMax)}… (truncated)`;
  }
  return text;
}

function* parts(value: Json): Generator<string> {
  if (isList(value)) {
    yield "[";
    for (const [at, item] of value.entries()) {
      if (at > 0) yield ", ";
      yield* parts(item);
    }
    yield "]";
  } else if (isMap(value)) {
    const tagged = tagOf(value);
    yield* tagged === undefined ? mapParts(value) : taggedParts(...tagged);
  } else if (typeof value === "number") {
    // An INTEGER beyond 2^53 has a tag, so an untagged number of that size is a FLOAT.
    yield Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : String(value);
  } else yield JSON.stringify(value);
}

function* mapParts(map: JsonMap): Generator<string> {
  yield "{";
  for (const [at, [key, item]] of Object.entries(map).entries()) {
    yield `${at > 0 ? ", " : ""}${quoteName(plainKey(key))}: `;
    yield* parts(item);
  }
  yield "}";
}

function* taggedParts(tag: string, content: unknown): Generator<string> {
  if (tag === "$node") yield* nodeParts(content as GraphNode);
  else if (tag === "$edge") yield* edgeParts(content as GraphEdge);
  else if (tag === "$path") yield* pathParts(content as Subgraph);
  else if (tag === "$int") yield String(content);
  else if (tag === "$float") yield String(content).replace(/^-?\d+$/, "$&.0");
  else if (tag === "$point") {
    const [srid, x, y, z] = content as readonly number[];
    yield `point({srid: ${srid}, x: ${x}, y: ${y}${z === undefined ? "" : `, z: ${z}`}})`;
  } else yield `${tag.slice(1)}(${JSON.stringify(content)})`;
}

function* entityParts(names: readonly string[], properties: JsonMap): Generator<string> {
  for (const name of names) yield `:${quoteName(name)}`;
  if (Object.keys(properties).length === 0) return;
  if (names.length > 0) yield " ";
  yield* mapParts(properties);
}

function* nodeParts({ labels, properties }: GraphNode): Generator<string> {
  yield "(";
  yield* entityParts(labels, properties);
  yield ")";
}

function* edgeParts({ type, properties }: GraphEdge): Generator<string> {
  yield "[";
  yield* entityParts([type], properties);
  yield "]";
}

function* pathParts({ nodes, edges }: Subgraph): Generator<string> {
  for (const [at, node] of nodes.entries()) {
    yield* nodeParts(node);
    const edge = edges[at];
    if (edge === undefined) return;
    const isForward = edge.from === node.id;
    yield isForward ? "-" : "<-";
    yield* edgeParts(edge);
    yield isForward ? "->" : "-";
  }
}
