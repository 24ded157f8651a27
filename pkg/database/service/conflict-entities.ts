import {
  CAPTION_CHARS_MAX,
  captionKey,
  type EdgeSummary,
  type NodeSummary,
} from "../../base/caption.js";
import { type JsonValue, NO_POSITION } from "../../base/index.js";
import { ReplicationError } from "../../replication/index.js";
import type { Conflict } from "../../storage/crdt/conflicts/conflict.js";
import type { GraphEdge, GraphNode, GraphReader } from "../../storage/index.js";

type Reader = Pick<GraphReader, "getNode" | "getEdge">;
type Summary = NodeSummary | EdgeSummary;

/** A larger entity gets no caption, because a page of conflicts reads up to 3,000 entities. */
const ENTITY_CHARS_MAX = 1024 * 1024;

/** Adds to each conflict of a node or edge the field `entity`, by which a person can recognize it. */
export async function withEntities<C extends Conflict>(
  storage: Reader,
  conflicts: readonly C[],
): Promise<readonly (C & { readonly entity: Summary | undefined })[]> {
  const summaries = new Map<string, Summary | undefined>();
  for (const conflict of conflicts)
    if (summaries.get(conflict.key) === undefined)
      summaries.set(conflict.key, await summarize(storage, conflict));
  return conflicts.map((conflict) => ({ ...conflict, entity: summaries.get(conflict.key) }));
}

async function summarize(storage: Reader, conflict: Conflict): Promise<Summary | undefined> {
  const id = conflict.key.slice(2);
  if (conflict.key.startsWith("n:")) {
    const node = (await readNode(storage, id)) ?? imageOf<GraphNode>(conflict, "labels");
    return node && nodeSummary(id, node);
  }
  if (!conflict.key.startsWith("e:")) return undefined;
  const stored = await unlessTooLarge(storage.getEdge(id, NO_POSITION, ENTITY_CHARS_MAX));
  const edge = stored ?? imageOf<GraphEdge>(conflict, "type");
  if (edge === undefined) return undefined;
  const end = async (node: string) => nodeSummary(node, await readNode(storage, node));
  return { id, type: edge.type, from: await end(edge.from), to: await end(edge.to) };
}

/** A deleted entity survives as the value of the write that lost to the deletion. */
function imageOf<Entity>(
  { field, winner, losers }: Conflict,
  required: string,
): Entity | undefined {
  if (field.startsWith("property:")) return undefined;
  const image = [winner, ...losers].find(({ value }) => required in Object(value));
  return image?.value as Entity | undefined;
}

function readNode(storage: Reader, id: string): Promise<GraphNode | undefined> {
  return unlessTooLarge(storage.getNode(id, NO_POSITION, ENTITY_CHARS_MAX));
}

function unlessTooLarge<Entity>(read: Promise<Entity>): Promise<Entity | undefined> {
  return read.catch((error: unknown) => {
    if (error instanceof ReplicationError && error.code === "TOO_LARGE") return undefined;
    throw error;
  });
}

function nodeSummary(id: string, node: GraphNode | undefined): NodeSummary {
  if (node === undefined) return { id };
  const { labels, properties = {} } = node;
  const key = captionKey(labels, properties);
  return {
    id,
    labels,
    caption: key === undefined ? key : captionText(properties[key] as JsonValue),
  };
}

function captionText(value: JsonValue): string {
  const content = typeof value === "object" ? Object.values(value ?? {})[0] : value;
  const text = typeof content === "string" ? content : JSON.stringify(content);
  return text.slice(0, CAPTION_CHARS_MAX);
}
