import type { WriteRole } from "../graph/write-roles.ts";
import type { ClauseOf, Expression, SetItem } from "../parser/ast.ts";
import type { StepOf } from "../planner/plan.ts";
import { isIncrement } from "./increments.ts";
import { fingerprint } from "./names.ts";

interface Branches {
  /** For the items of ON CREATE that are not like those of a plain SET. */
  readonly roles: ReadonlyMap<SetItem, WriteRole>;
  readonly branching: StepOf<"merge">["branching"];
}

/**
 * Compares ON CREATE with ON MATCH. Regions that merge a pattern concurrently all run ON CREATE,
 * whereas in a serial order all but one would run ON MATCH.
 * @param created - the variables that the pattern introduces
 */
export function compareBranches(
  { onCreate, onMatch }: ClauseOf<"merge">,
  created: ReadonlySet<string>,
): Branches {
  const unpaired = new Set(onMatch.flat());
  const pair = (isPartner: (item: SetItem) => boolean): boolean => {
    const partner = [...unpaired].find(isPartner);
    return partner !== undefined && unpaired.delete(partner);
  };
  const roles = new Map<SetItem, WriteRole>();
  let initializes = false;
  let writesOthers = false;
  for (const item of onCreate.flat()) {
    if (pair((other) => fingerprint(other) === fingerprint(item))) continue;
    if (!created.has(targetName(item))) {
      writesOthers = true;
      continue;
    }
    // Without coalesce, ON MATCH counts only on an entity that this ON CREATE has initialized.
    const coalesces = pair((other) => oldValueOf(other, item)?.kind === "call");
    const counts = coalesces || pair((other) => oldValueOf(other, item)?.kind === "property");
    roles.set(item, counts ? "increment" : "initial");
    initializes ||= !coalesces;
  }
  if (unpaired.size > 0 || writesOthers) return { roles, branching: "once" };
  return { roles, branching: initializes ? "initializing" : "none" };
}

function targetName(item: SetItem): string {
  if (!("target" in item)) return item.variable;
  return item.target.kind === "variable" ? item.target.name : "";
}

/** Returns `OLD` if the items are `ON CREATE SET n.x = k ON MATCH SET n.x = OLD + k`, an increment. */
function oldValueOf(onMatch: SetItem, onCreate: SetItem): Expression | undefined {
  if (onMatch.kind !== "property" || onCreate.kind !== "property") return undefined;
  if (targetName(onMatch) !== targetName(onCreate) || onMatch.key !== onCreate.key)
    return undefined;
  const sum = onMatch.value;
  if (!isIncrement(onMatch) || sum.kind !== "binary" || sum.operator !== "+") return undefined;
  const initial = fingerprint(onCreate.value);
  if (fingerprint(sum.right) === initial) return sum.left;
  return fingerprint(sum.left) === initial ? sum.right : undefined;
}
