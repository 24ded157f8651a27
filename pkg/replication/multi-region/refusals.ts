import { TransportError } from "../ports/index.ts";

/** The other region runs and refuses this one, so giving it up is no remedy. */
export class RefusedError extends Error {}

/** Why a region refuses this one's messages. */
export const REFUSAL_TEXTS: Readonly<Record<string, string>> = {
  stranger: "it does not list this region yet; add this region to its cluster.remote_regions",
  settings: "cluster.conflict_strategy or cluster.remote_regions is not the same in all regions",
  history: "the histories of the two regions are being compared",
};

/** The cause and remedy of a refused handshake; undefined for any other error. */
export function handshakeRefusal(error: unknown): string | undefined {
  if (!(error instanceof TransportError) || error.code !== "REFUSED") return undefined;
  const { reason } = error.details;
  if (reason === "handshake_timeout") return undefined;
  if (reason !== "wrong_cluster") return error.message;
  return `${error.message}; all regions need the same cluster.raft.cluster_id, and changing it takes a new data directory`;
}
