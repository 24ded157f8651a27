import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { edgeKey, nodeKey } from "../../graph/command-keys.ts";
import type { IndexRecord } from "../../graph/records.ts";
import { definitionOf, isConstraint, isOnRelationships } from "../../index/definitions.ts";
import { type EntityRecord, type Membership, membershipOf } from "../../index/membership.ts";
import type { Session } from "../apply/materialize.ts";
import { schemaKeyOf } from "../apply/schema-replication.ts";
import { isEdgeKey, isNodeKey } from "../merge/entity.ts";
import { compareHlc } from "../merge/hlc.ts";
import type { Version } from "../merge/register.ts";
import { type Conflict, type ConflictVersion, toConflictVersion } from "./conflict.ts";

/**
 * Returns one conflict for each constraint that a node or edge violates after the writes of several
 * regions were merged, sorted by constraint name. The conflicts are derived from the merged data
 * and schema alone, so regions with the same changes list the same ones. Among entities that share
 * a unique value, the one with the lowest id wins and every other one is in conflict with it.
 */
export function violationsOf(key: string, session: Session): readonly Conflict[] {
  const constraints = session.view.definitions().filter(isConstraint);
  const record = constraints.length === 0 ? undefined : recordOf(key, session);
  if (record === undefined) return [];
  return constraints
    .flatMap((constraint) => violationOf(record, constraint, session) ?? [])
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

export function isViolation({ kind }: Conflict): boolean {
  return kind === "unique_violation" || kind === "not_null_violation" || kind === "type_violation";
}

/** The kind of violation that an entity commits by itself, whatever other entities hold. */
export function ownViolation(membership: Membership | undefined): Conflict["kind"] | undefined {
  if (membership === undefined) return undefined;
  if (membership.missing.length > 0) return "not_null_violation";
  return membership.wrongType === undefined ? undefined : "type_violation";
}

/** The key of the entity with this id among those that the constraint applies to. */
export function entityKeyOf(id: string, constraint: IndexRecord): string {
  return isOnRelationships(constraint) ? edgeKey(id) : nodeKey(id);
}

/**
 * Returns the identifiers under which a violation is reported: the entity's key, a field that names
 * the constraint, and a conflict id made of both. Updating the entity does not change them.
 */
export function violationName(
  id: string,
  constraint: IndexRecord,
): Pick<Conflict, "id" | "key" | "field"> {
  const key = entityKeyOf(id, constraint);
  const field = `constraint:${definitionOf(constraint).name}`;
  return { id: `${key}/${field}`, key, field };
}

function recordOf(key: string, { view }: Session): EntityRecord | undefined {
  if (isNodeKey(key)) return view.node(key.slice(2));
  return isEdgeKey(key) ? view.edge(key.slice(2)) : undefined;
}

function violationOf(
  record: EntityRecord,
  constraint: IndexRecord,
  session: Session,
): Conflict | undefined {
  const membership = membershipOf(constraint, record);
  const winner = membership && opponentOf(record.id, membership, constraint, session);
  if (winner === undefined) return undefined;
  return {
    ...violationName(record.id, constraint),
    kind: ownViolation(membership) ?? "unique_violation",
    winner,
    losers: [entitySide(record, constraint, session)],
  };
}

/**
 * A violation is reported as a conflict between two versions: the violating entity and a winner.
 * Returns the winner: the constraint's definition if a property is missing or has the wrong type,
 * otherwise the lowest-id entity with the same unique value. Undefined if there is no violation.
 */
function opponentOf(
  id: string,
  membership: Membership,
  constraint: IndexRecord,
  session: Session,
): ConflictVersion | undefined {
  const { view, entities, state } = session;
  // A constraint produces conflicts only once it is replicated, from format level 3 on.
  const replicated = entities.get(schemaKeyOf(constraint));
  const created = replicated && state.conflictResolver.winner(replicated.shape);
  if (created === undefined) return undefined;
  if (ownViolation(membership) !== undefined) return toConflictVersion(created, created.value);
  const { key } = membership;
  const [first = id] = key === undefined ? [] : view.idsWithKey(constraint, key, 1);
  const other = first === id ? undefined : recordOf(entityKeyOf(first, constraint), session);
  return other && entitySide(other, constraint, session);
}

/**
 * Returns the version that represents an entity in a conflict: the values of its constrained
 * properties, attributed to the latest write of those properties or of its label or type.
 */
function entitySide(
  record: EntityRecord,
  constraint: IndexRecord,
  { entities }: Session,
): ConflictVersion {
  const { label, properties: names } = definitionOf(constraint);
  const entity = entities.get(entityKeyOf(record.id, constraint));
  // Ignore label and property removals: regions garbage-collect them at different times.
  const labelled = entity?.labels.get(label)?.versions.filter(({ value }) => value === true) ?? [];
  const typed = entity?.shape.versions ?? [];
  const assigned = names
    .flatMap((name) => entity?.properties.get(name)?.versions ?? [])
    .filter(({ value }) => value !== undefined);
  const latest = [...labelled, ...typed, ...assigned].sort(compareHlc).at(-1) as Version;
  const all: JsonObject = JSON.parse(record.properties);
  const properties = Object.fromEntries(
    names.filter((name) => Object.hasOwn(all, name)).map((name) => [name, all[name] as JsonValue]),
  );
  return toConflictVersion(latest, { id: record.id, properties });
}
