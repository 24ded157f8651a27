import type { CoreView } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { Write } from "./tickets.ts";

export function isFenced({ routing }: Pick<Write, "routing">): boolean {
  return routing?.term !== undefined;
}

/** DR-17: refuses the fenced writes of a term in which this node does not lead. */
export function admitByTerm(
  writes: readonly Write[],
  { term, isLeader }: Pick<CoreView, "term" | "isLeader">,
): readonly Write[] {
  return writes.filter((write) => {
    const required = write.routing?.term;
    if (required === undefined || (isLeader && required === term)) return true;
    write.onResult({ refused: notLeaderOf(required) });
    return false;
  });
}

export function notLeaderOf(term: number): ReplicationError {
  const message = `the write was not applied: this node is not the leader of term ${term}`;
  const hint = "leave this work to the current leader";
  return new ReplicationError("NOT_LEADER", message, { hint });
}
