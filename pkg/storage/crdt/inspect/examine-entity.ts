import type { JsonValue } from "../../../base/index.ts";
import { type EntityDetail, sumOfHashes } from "../../../replication/ports/index.ts";
import { canonicalText, contentHash, labelsText } from "../../canonical.ts";
import { WriteSet } from "../../graph/write-set.ts";
import { isCorruption } from "../../integrity/corruption.ts";
import { storedUser } from "../../users/user-rules.ts";
import type { Session } from "../apply/materialize.ts";
import { isSchemaKey, reconcileSchema } from "../apply/schema-replication.ts";
import { mergedUser } from "../apply/user-replication.ts";
import { encodeEntity, writesOf } from "../codec/entity-codec.ts";
import { type Entity, endpointsOf, isEdgeKey, isUserKey } from "../merge/entity.ts";
import { isValidEntityRow } from "../store/region-store.ts";

/** Checks an entity's rows against their hashes and each other, and hashes its merged value. */
export function examineEntity(session: Session, key: string): EntityDetail {
  const row = session.view.entity(key);
  const isIntact = isReadable(session, key) && isMaterialized(session, key);
  const entity = isIntact ? session.entities.get(key) : undefined;
  if (entity === undefined)
    return { key, hash: 0, dots: [], isIntact, text: row?.text ?? null, fields: [] };
  const text = row?.text ?? encodeEntity(entity);
  const fields = fieldsOf(session, entity).map((field) => contentHash(`${key}\0${textOf(field)}`));
  const ends = followsEndpoints(session, entity) ? endpointsOf(entity) : [];
  const texts = [
    text,
    ...ends
      .flatMap((end) => session.view.entity(`n:${end}`) ?? [])
      .filter(isValidEntityRow)
      .map((end) => end.text),
  ];
  const dots = texts.flatMap(writesOf).map(([origin, seq]) => [origin, seq] as const);
  return { key, hash: sumOfHashes(fields), dots, isIntact, text, fields };
}

/** Whether the rows of the entity that exist match their hashes. */
export function isReadable({ view }: Pick<Session, "view">, key: string): boolean {
  const row = view.entity(key);
  const id = key.slice(2);
  try {
    if (isUserKey(key)) storedUser(view.tableRows, id);
    else if (isEdgeKey(key)) view.edge(id);
    else if (!isSchemaKey(key)) view.node(id);
  } catch (error) {
    if (isCorruption(error)) return false;
    throw error;
  }
  return row === undefined || isValidEntityRow(row);
}

function isMaterialized(session: Session, key: string): boolean {
  const { state, entities, view } = session;
  const id = key.slice(2);
  if (isEdgeKey(key)) return isEdgeMaterialized(session, key);
  if (isUserKey(key))
    return textOf(storedUser(view.tableRows, id)) === textOf(mergedUser(entities.get(key)));
  const image = state.image(key);
  if (isSchemaKey(key)) {
    const writeSet = new WriteSet(view);
    reconcileSchema(writeSet, key, image?.shape, { view, version: 0 });
    return writeSet.indexes.size === 0;
  }
  const node = view.node(id);
  if (node === undefined || image === undefined) return node === image;
  return node.labels === labelsText(image.labels) && node.properties === textOf(image.properties);
}

function isEdgeMaterialized(session: Session, key: string): boolean {
  const { state, entities, view } = session;
  const entity = entities.get(key);
  const edge = view.edge(key.slice(2));
  if (entity === undefined || !state.conflictResolver.isAlive(entity)) return edge === undefined;
  if (entity.shape.versions.length === 0) return false;
  // Its visibility is unknown until a corrupt endpoint has been repaired.
  if (!endpointsOf(entity).every((end) => isReadable(session, `n:${end}`))) return true;
  const image = state.image(key);
  if (edge === undefined || image === undefined) return edge === image;
  const { from, to, type, properties } = edge;
  return (
    properties === textOf(image.properties) && textOf({ from, to, type }) === textOf(image.shape)
  );
}

/** An edge that was deleted with an endpoint is a tombstone for as long as that endpoint is one. */
function followsEndpoints({ state }: Session, entity: Entity): boolean {
  const { key, existence } = entity;
  return (
    isEdgeKey(key) &&
    existence.versions.every(({ value }) => value !== true) &&
    state.conflictResolver.isAlive(entity)
  );
}

/** Tombstones are left out, because regions collect them at different times. */
function fieldsOf(session: Session, entity: Entity): readonly unknown[] {
  const { state, view } = session;
  if (isUserKey(entity.key)) {
    const user = mergedUser(entity);
    return user === undefined ? [] : [user];
  }
  if (!state.conflictResolver.isAlive(entity)) return [];
  if (followsEndpoints(session, entity) && view.edge(entity.key.slice(2)) === undefined) return [];
  const { shape = null, labels, properties } = state.conflictResolver.image(entity);
  const writes = entity.existence.versions.map(({ origin, seq, ms }) => [origin, seq, ms]);
  return [{ shape, writes }, ...labels, ...Object.entries(properties)];
}

function textOf(value: unknown): string {
  return canonicalText((value ?? null) as JsonValue);
}
