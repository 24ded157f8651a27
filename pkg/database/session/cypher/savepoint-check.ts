/** Checks constraints for a batch that is only a savepoint, and has no commit that would. */

import { missingMessage } from "../../../storage/index/violation-messages.ts";
import type { SchemaDefinition } from "../../../storage/index.ts";
import {
  type EdgeValue,
  isUnescaped,
  type NodeValue,
  plainName,
} from "../../../storage/values/index.ts";
import type { Entries, WriteSet } from "../../cypher/index.ts";
import { baseValue, entriesUnder, isCovered } from "./constrained-entities.ts";
import { findWrongType } from "./property-type-check.ts";
import { findDuplicate, type UniqueValue } from "./unique-values.ts";

/** @returns the message for the first violation among the writes since the savepoint */
export function findViolationSince(
  mark: number,
  writeSet: WriteSet,
  definitions: readonly SchemaDefinition[],
): string | undefined {
  const constraints = definitions.filter(
    ({ type, properties }) => type !== "index" && !properties.some(isUnescaped),
  );
  if (constraints.length === 0) return undefined;
  const latest = writeSet.latestEntries(mark);
  return (
    findMissing(constraints, latest) ??
    findWrongType(constraints, latest) ??
    findDuplicate(constraints, latest, writeSet.entries, writeSet.source, (unique, _, isNew) =>
      isNew ? holdersOf(unique, writeSet) : [],
    )
  );
}

/** The index of the write set follows a rollback to a savepoint, which `UniqueCheck` does not. */
function holdersOf({ constraint, values }: UniqueValue, writeSet: WriteSet): string[] {
  const written = constraint.entity === undefined ? writeSet.nodes : writeSet.edges;
  const keys = written.withValues(constraint.label, constraint.properties.map(plainName), values);
  return [...keys].flatMap((key) => written.byKey.get(key)?.value.id ?? []);
}

function findMissing(
  constraints: readonly SchemaDefinition[],
  latest: Entries,
): string | undefined {
  for (const constraint of constraints) {
    if (constraint.type !== "exists" && constraint.type !== "key") continue;
    const lacks = (entity: NodeValue | EdgeValue | undefined, name: string): boolean =>
      entity !== undefined &&
      isCovered(constraint, entity) &&
      !entity.properties.has(plainName(name));
    for (const [id, { base, value, deleted }] of entriesUnder(constraint, latest)) {
      if (deleted) continue;
      const lost = constraint.properties.find(
        (name) => lacks(value, name) && !lacks(baseValue(base), name),
      );
      if (lost !== undefined) return missingMessage(constraint, id, lost);
    }
  }
  return undefined;
}
