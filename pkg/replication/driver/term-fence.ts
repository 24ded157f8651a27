import type { JsonValue } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import type { CoreView } from "./effects.js";
import type { Write } from "./tickets.js";

/** `WriteOptions.term` reaches the node as the claim `[term, claim]`. No other claim is an array. */
export function withTerm(
  claim: JsonValue | undefined,
  term: number | undefined,
): JsonValue | undefined {
  return term === undefined ? claim : [Number(term), claim ?? null];
}

export function isFenced({ claim }: Pick<Write, "claim">): boolean {
  return Array.isArray(claim);
}

/** DR-17: refuses the fenced writes of a term in which this node does not lead. */
export function admitByTerm(
  writes: readonly Write[],
  { term, isLeader }: Pick<CoreView, "term" | "isLeader">,
): readonly Write[] {
  return writes.flatMap((write) => {
    if (!isFenced(write)) return write;
    const [required, claim] = write.claim as [number, JsonValue];
    if (isLeader && required === term) return { ...write, claim: claim ?? undefined };
    const message = `the write was not applied: this node is not the leader of term ${required}`;
    const hint = "leave this work to the current leader";
    write.onResult({ refused: new ReplicationError("NOT_LEADER", message, { hint }) });
    return [];
  });
}
