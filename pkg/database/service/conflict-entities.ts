import {
  CAPTION_CHARS_MAX,
  captionKey,
  type EdgeSummary,
  type NodeSummary,
} from "../../base/caption.ts";
import { type JsonValue, NO_POSITION } from "../../base/index.ts";
import { ReplicationError } from "../../replication/index.ts";
import type { Conflict } from "../../storage/crdt/conflicts/conflict.ts";
import { own } from "../../storage/crdt/merge/write-change.ts";
import type { ConflictReads, GraphEdge, GraphNode, GraphReader } from "../../storage/index.ts";

type Reader = Pick<GraphReader, "getNode" | "getEdge"> & Pick<ConflictReads, "deletedNode">;
type Content = Partial<Pick<GraphNode, "labels" | "properties">>;

/** What a person needs to judge a conflict. */
interface Context {
  readonly entity?: NodeSummary | EdgeSummary | undefined;
  /** In a unique violation, the entity that has the same value. */
  readonly other?: Context["entity"];
  /** Where the winner does not tell it: the present state of the field, without `value` if it is gone. */
  readonly current?: { readonly value: JsonValue | undefined } | undefined;
}

/** A larger entity gets no caption, because a page of conflicts reads thousands of entities. */
const ENTITY_CHARS_MAX = 1024 * 1024;
const CURRENT_CHARS_MAX = 10_000;

/** Adds its `Context` to each conflict of a node or edge. */
export async function withEntities<C extends Conflict>(
  storage: Reader,
  conflicts: readonly C[],
): Promise<readonly (C & Context)[]> {
  const described: (C & Context)[] = [];
  for (const conflict of conflicts)
    described.push({ ...conflict, ...(await contextOf(storage, conflict)) });
  return described;
}

async function contextOf(storage: Reader, conflict: Conflict): Promise<Context> {
  const { key, field, kind, winner } = conflict;
  if (!/^[ne]:/.test(key)) return {};
  const stored = await read(storage, key);
  const entity = await summarize(storage, key, stored ?? imageOf(conflict));
  if (kind === "unique_violation") {
    const otherKey = key.slice(0, 2) + Object(winner.value).id;
    return { entity, other: await summarize(storage, otherKey, await read(storage, otherKey)) };
  }
  const isOutdated = "how" in conflict || conflict.superseded || field.startsWith("consumed");
  if (stored === null || !isOutdated) return { entity };
  const current = { value: stored && fieldValue(field, stored) };
  return JSON.stringify(current).length > CURRENT_CHARS_MAX ? { entity } : { entity, current };
}

function fieldValue(field: string, stored: GraphNode | GraphEdge): JsonValue | undefined {
  const [, kind, name = ""] = /^(?:consumed:)?(property|label):(.*)/s.exec(field) ?? [];
  const { version: _, id: __, ...content } = stored;
  if (kind === "label") return "labels" in stored && stored.labels.includes(name);
  return kind === undefined ? content : own(stored.properties, name);
}

async function summarize(
  storage: Reader,
  key: string,
  content: Content | null | undefined,
): Promise<Context["entity"]> {
  if (!content) return undefined;
  const id = key.slice(2);
  if (key.startsWith("n:")) return nodeSummary(id, content);
  const { type, from, to } = content as GraphEdge;
  const end = async (node: string) => {
    const stored = await read(storage, `n:${node}`);
    return nodeSummary(node, stored === undefined ? await storage.deletedNode(node) : stored);
  };
  return { id, type, from: await end(from), to: await end(to) };
}

/** A deleted or hidden entity survives as the value of the write that lost to the deletion. */
function imageOf({ field, winner, losers }: Conflict): Content | undefined {
  if (field.startsWith("property:")) return undefined;
  const image = [winner, ...losers].map(({ value }) => Object(value)).find((one) => one.labels);
  return image && { ...image, ...image.shape };
}

/** @returns null if the entity is too large */
function read(storage: Reader, key: string): Promise<GraphNode | GraphEdge | null | undefined> {
  const get = key.startsWith("n:") ? "getNode" : "getEdge";
  return storage[get](key.slice(2), NO_POSITION, ENTITY_CHARS_MAX).catch((error: unknown) => {
    if (error instanceof ReplicationError && error.code === "TOO_LARGE") return null;
    throw error;
  });
}

function nodeSummary(id: string, node: Content | null | undefined): NodeSummary {
  if (!node) return { id };
  const { labels = [], properties = {} } = node;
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
