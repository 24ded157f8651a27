import type { JsonValue } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import type { CoreView } from "./effects.js";
import type { Write } from "./tickets.js";

/** `WriteOptions.term` reaches the node as the write's claim. No other claim is a number. */
export function toTermClaim(term: number | undefined): JsonValue | undefined {
  return term === undefined ? undefined : Number(term);
}

export function isFenced({ claim }: Pick<Write, "claim">): boolean {
  return typeof claim === "number";
}

/** DR-17: refuses the fenced writes of a term in which this node does not lead. */
export function admitByTerm(
  writes: readonly Write[],
  { term, isLeader }: Pick<CoreView, "term" | "isLeader">,
): readonly Write[] {
  return writes.flatMap((write) => {
    if (!isFenced(write)) return write;
    if (isLeader && write.claim === term) return { ...write, claim: undefined };
    const message = `the write was not applied: this node is not the leader of term ${write.claim}`;
    const hint = "leave this work to the current leader";
    write.onResult({ refused: new ReplicationError("NOT_LEADER", message, { hint }) });
    return [];
  });
}
