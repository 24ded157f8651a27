import type { Operation } from "../graph/graph.ts";

/**
 * Ends a command that records the request id of other commands: of batches, or of a user command.
 * Those may be deletes, so a nearly full disk accepts it too.
 */
export const CLAIM_MARKER = { op: "note", text: "claim" } as const;

export const isClaimMarker = (operation: Operation): boolean =>
  operation.op === "note" && operation.text === CLAIM_MARKER.text;
