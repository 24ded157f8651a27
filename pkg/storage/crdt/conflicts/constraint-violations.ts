import type { JsonObject, JsonValue } from "../../../base/index.js";
import type { IndexRecord, NodeRecord } from "../../graph/records.js";
import {
  definitionOf,
  isConstraint,
  type Membership,
  membershipOf,
} from "../../index/definitions.js";
import type { Session } from "../apply/materialize.js";
import { schemaKeyOf } from "../apply/schema-replication.js";
import { compareHlc } from "../merge/hlc.js";
import type { Version } from "../merge/register.js";
import { type Conflict, type ConflictVersion, toConflictVersion } from "./conflict.js";

/**
 * Returns one conflict for each constraint that a graph node violates after the writes of several
 * regions were merged, sorted by constraint name. The conflicts are derived from the merged data
 * and schema alone, so regions with the same changes list the same ones. Among nodes that share a
 * unique value, the node with the lowest id wins and every other node is in conflict with it.
 */
export function violationsOf(nodeId: string, session: Session): readonly Conflict[] {
  const constraints = session.view.definitions().filter(isConstraint);
  const node = constraints.length === 0 ? undefined : session.view.node(nodeId);
  if (node === undefined) return [];
  return constraints
    .flatMap((constraint) => violationOf(node, constraint, session) ?? [])
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

export function isViolation({ kind }: Conflict): boolean {
  return kind === "unique_violation" || kind === "not_null_violation";
}

/**
 * Returns the identifiers under which a violation is reported: the node's key, a field that names
 * the constraint, and a conflict id made of both. Updating the node does not change them.
 */
export function violationName(nodeId: string, constraint: IndexRecord) {
  const key = `n:${nodeId}`;
  const field = `constraint:${definitionOf(constraint).name}`;
  return { id: `${key}/${field}`, key, field };
}

function violationOf(
  node: NodeRecord,
  constraint: IndexRecord,
  session: Session,
): Conflict | undefined {
  const membership = membershipOf(constraint, node);
  const winner = membership && opponentOf(node.id, membership, constraint, session);
  if (membership === undefined || winner === undefined) return undefined;
  return {
    ...violationName(node.id, constraint),
    kind: membership.missing.length > 0 ? "not_null_violation" : "unique_violation",
    winner,
    losers: [nodeSide(node, constraint, session)],
  };
}

/**
 * A violation is reported as a conflict between two versions: the violating node and a winner.
 * Returns the winner: the constraint's definition if a required property is missing, otherwise the
 * lowest-id node with the same unique value. Undefined if there is no violation.
 */
function opponentOf(
  nodeId: string,
  { missing, key }: Membership,
  constraint: IndexRecord,
  session: Session,
): ConflictVersion | undefined {
  const { view, entities, state } = session;
  // A constraint produces conflicts only once it has been replicated, which requires format level
  // (the version of the rules for applying log entries) 3 or later.
  const replicated = entities.get(schemaKeyOf(constraint));
  const created = replicated && state.conflictResolver.winner(replicated.shape);
  if (created === undefined) return undefined;
  if (missing.length > 0) return toConflictVersion(created, created.value);
  const [first = nodeId] = key === undefined ? [] : view.nodesWithKey(constraint, key, 1);
  const other = first === nodeId ? undefined : view.node(first);
  return other && nodeSide(other, constraint, session);
}

/**
 * Returns the version that represents a node in a conflict: the values of its constrained
 * properties, attributed to the latest write of those properties or of the constraint's label.
 */
function nodeSide(
  node: NodeRecord,
  constraint: IndexRecord,
  { entities }: Session,
): ConflictVersion {
  const { label, properties: names } = definitionOf(constraint);
  const entity = entities.get(`n:${node.id}`);
  // Ignore label and property removals: regions garbage-collect them at different times.
  const labelled = entity?.labels.get(label)?.versions.filter(({ value }) => value === true) ?? [];
  const assigned = names
    .flatMap((name) => entity?.properties.get(name)?.versions ?? [])
    .filter(({ value }) => value !== undefined);
  const latest = [...labelled, ...assigned].sort(compareHlc).at(-1) as Version;
  const all: JsonObject = JSON.parse(node.properties);
  const properties = Object.fromEntries(
    names.filter((name) => Object.hasOwn(all, name)).map((name) => [name, all[name] as JsonValue]),
  );
  return toConflictVersion(latest, { id: node.id, properties });
}
