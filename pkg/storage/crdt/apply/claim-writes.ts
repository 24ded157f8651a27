import { contentHash } from "../../canonical.ts";
import type { Operation } from "../../graph/graph.ts";
import type { WriteSet } from "../../graph/write-set.ts";
import type { IntentWrite } from "../merge/change.ts";
import { LABEL_CLAIM, PROPERTY_CLAIM } from "../merge/claims.ts";
import { isEdgeKey } from "../merge/entity.ts";
import { CLAIM, EDGES_CLAIM, VERSION_CLAIM } from "../merge/intents.ts";
import { vectorPairs } from "../merge/version-vector.ts";
import type { EntityWrite } from "../merge/write-change.ts";
import type { Session } from "./materialize.ts";
import type { TestedKeys } from "./preconditions.ts";

/** A larger command does not name its other writes, which every deletion would have to repeat. */
const NAMED_WRITES_MAX = 16;

/** MR-68: adds a claim for each entity, label or count that a command depends on and consumes. */
export function withClaims(
  writes: EntityWrite[],
  operations: readonly Operation[],
  writeSet: WriteSet,
  session: Session,
  { entities, edgesOf }: TestedKeys,
): EntityWrite[] {
  const tested = new Map<string, readonly string[]>();
  const joint: string[] = [];
  for (const operation of operations) {
    if (!("intent" in operation)) continue;
    const key = `${operation.op.endsWith("_node") ? "n" : "e"}:${operation.id}`;
    if (operation.intent?.tested) tested.set(key, operation.intent.tested);
    if (operation.intent?.joint && deletedEnd(key, writeSet) === undefined) joint.push(key);
  }
  const isTested = tested.size + entities.size + edgesOf.size > 0;
  if (!isTested && writes.every(({ existence }) => existence)) return writes;
  const claimDeleted = deletionClaims(writes, joint, writeSet, entities);
  const claimWritten = (write: EntityWrite): readonly IntentWrite[] => {
    const { key } = write;
    const fields = entities.has(key) ? fieldsOf(write) : (tested.get(key) ?? []);
    const claims = fields.flatMap((one) => fieldClaims(one, write, writeSet, session));
    if (entities.has(key)) claims.push([VERSION_CLAIM, true, true]);
    if (edgesOf.has(key)) claims.push([EDGES_CLAIM, true, true]);
    return claims;
  };
  const unwritten = new Set(edgesOf);
  for (const { key } of writes) unwritten.delete(key);
  const onlyClaimed = [...unwritten]
    .filter((key) => writeSet.node(key.slice(2)) !== undefined)
    .map((key): EntityWrite => ({ key, existence: true, keepsExistence: true }));
  return [...writes, ...onlyClaimed].map((write) => {
    const claims = write.existence ? claimWritten(write) : claimDeleted(write.key);
    return claims.length === 0
      ? write
      : { ...write, intents: [...(write.intents ?? []), ...claims] };
  });
}

/** An assigned property needs no claim, because its version is guarded. */
function fieldsOf({ increments, labels }: EntityWrite): readonly string[] {
  return [
    ...[...(increments?.keys() ?? [])].map((name) => `property:${name}`),
    ...[...(labels?.keys() ?? [])].map((name) => `label:${name}`),
  ];
}

/** Guarded claims always conflict with each other. The others do only if their values differ. */
function deletionClaims(
  writes: readonly EntityWrite[],
  joint: readonly string[],
  writeSet: WriteSet,
  tested: ReadonlySet<string>,
): (key: string) => readonly IntentWrite[] {
  const wrote = writes.filter(({ existence }) => existence).map(({ key }) => key);
  if (wrote.length === 0 && tested.size === 0) {
    const keys = new Set(joint.length > 1 ? joint : []);
    const set = contentHash(joint.toSorted().join("\0"));
    return (key) => (keys.has(key) ? [[CLAIM, { set }]] : []);
  }
  const value = { wrote: writes.length > NAMED_WRITES_MAX ? wrote.length : wrote };
  return (key) => {
    const records = isEdgeKey(key) ? writeSet.edges : writeSet.nodes;
    if (records.get(key.slice(2))?.before === undefined) return [];
    // A node that is consumed twice is one conflict, however many edges it had.
    const end = deletedEnd(key, writeSet);
    return [end === undefined ? [CLAIM, value, true] : [CLAIM, { with: end }]];
  };
}

function deletedEnd(key: string, { nodes, edges }: WriteSet): "from" | "to" | undefined {
  const edge = isEdgeKey(key) ? edges.get(key.slice(2))?.before : undefined;
  const isDeleted = (id: string): boolean => nodes.has(id) && nodes.get(id)?.after === undefined;
  return edge && (["from", "to"] as const).find((end) => isDeleted(edge[end]));
}

function fieldClaims(
  field: string,
  { key, labels, increments }: EntityWrite,
  { nodes }: WriteSet,
  { state }: Session,
): readonly IntentWrite[] {
  const name = `${CLAIM}:${field}`;
  if (name.startsWith(LABEL_CLAIM)) {
    const label = name.slice(LABEL_CLAIM.length);
    const has = labels?.get(label);
    const before = nodes.get(key.slice(2))?.before;
    if (has === undefined || before === undefined) return [];
    return JSON.parse(before.labels).includes(label) === has ? [] : [[name, has, true]];
  }
  const increment =
    name.startsWith(PROPERTY_CLAIM) && increments?.get(name.slice(PROPERTY_CLAIM.length));
  if (typeof increment !== "object") return [];
  const seen = Object.fromEntries(vectorPairs(state.meta.have));
  return [[name, { result: increment.result, seen }, true]];
}
