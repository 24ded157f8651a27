import { wrongTypeOf } from "../../../storage/index/membership.ts";
import { wrongTypeMessage } from "../../../storage/index/violation-messages.ts";
import type { SchemaDefinition } from "../../../storage/index.ts";
import {
  type EdgeValue,
  type NodeValue,
  plainName,
  toStored,
} from "../../../storage/values/index.ts";
import type { Entries } from "../../cypher/index.ts";
import { baseValue, entriesUnder, isCovered } from "./constrained-entities.ts";

/**
 * Checks a statement's writes against property type constraints, as the state machine does again at
 * commit. A value of the wrong type that a merge between regions left does not prevent writes.
 * @returns the message for the first violation
 */
export function findWrongType(
  constraints: readonly SchemaDefinition[],
  latest: Entries,
): string | undefined {
  for (const constraint of constraints) {
    if (constraint.type !== "property_type") continue;
    for (const [id, entry] of entriesUnder(constraint, latest)) {
      const type = entry.deleted ? undefined : wrongTypeIn(constraint, entry.value);
      if (type !== undefined && wrongTypeIn(constraint, baseValue(entry.base)) === undefined)
        return wrongTypeMessage(constraint, id, type);
    }
  }
  return undefined;
}

function wrongTypeIn(
  constraint: SchemaDefinition,
  entity: NodeValue | EdgeValue | undefined,
): string | undefined {
  if (entity === undefined || !isCovered(constraint, entity)) return undefined;
  const [name = ""] = constraint.properties;
  const value = toStored(entity.properties.get(plainName(name)) ?? null);
  return wrongTypeOf(constraint, { [name]: value });
}
