import { HANDOVER_RULES } from "../ownership/core/rules.ts";
import type { OwnershipState } from "../ownership/core/state.ts";
import type { NotOwner } from "../ownership/ownership.ts";
import type { WritePermit } from "./source.ts";

/** The consecutive failed rounds of an archiver. */
export interface RoundFailure {
  readonly reason: string;
  readonly rounds: number;
  /** The last refusal among them, which stays in force while the store is unavailable. */
  readonly refusal: NotOwner | undefined;
}

/**
 * BK-17: what the node may do with a write.
 * @param state - undefined unless the node is replaceable
 * @returns undefined if the last permit stays in force
 */
export function permitOf(
  state: OwnershipState | undefined,
  failure: RoundFailure | undefined,
): WritePermit | undefined {
  if (failure?.refusal !== undefined) {
    const { message, replaceWith, isOutdated } = failure.refusal;
    const ownership = state?.phase.name === "replaced" ? "replaced" : "refused";
    return { ownership, refusal: message, replaceWith, isOutdated };
  }
  const access = state === undefined ? "accept" : HANDOVER_RULES.writeAccess(state);
  if (access === "unchanged") return undefined;
  if (access !== "refuse") return { ownership: "owner", holdsWrites: access === "hold" };
  const name = state?.phase.name;
  if (name === "releasing" || (name === "waiting" && failure === undefined))
    return { ownership: "releasing", refusal: "another instance is taking it over" };
  if (failure !== undefined) return { ownership: "claiming", refusal: failure.reason };
  if (name !== "requesting") return undefined;
  const refusal =
    "its writer may still be running, and has not handed it over. Stop that node, or set another NORNICDB_BACKUP_URL to use this one as a copy";
  return { ownership: "claiming", refusal };
}
