import { historyUpTo } from "../../replication/history/index.ts";
import type { MemberReport } from "../survey-members.ts";
import { type Copies, type Copy, committedCopy } from "./copy.ts";

export interface PeerCopies extends Copies {
  readonly id: string;
  /** A `refusing` peer runs, but does not tell what it holds. */
  readonly state: "leader" | "data" | "empty" | "silent" | "refusing";
  /** The Raft leader that it follows. */
  readonly leaderId?: string | null | undefined;
  /** The other members, as the peer lists them. */
  readonly members?: readonly string[] | undefined;
}

const REMEDIES = {
  silent: "start it",
  refusing: "check that the nodes have the same cluster secret, certificates and cluster id",
};

export function peerCopies(report: MemberReport): PeerCopies {
  const id = "error" in report ? (report.seed.id ?? report.seed.address) : report.health.nodeId;
  const unknown = (state: PeerCopies["state"], reason: string, remedy: string): PeerCopies => ({
    id,
    state,
    copies: [],
    unknown: [{ name: id, place: "peer", reason, remedy }],
  });
  if ("error" in report) {
    const state = report.isRefusal ? "refusing" : "silent";
    return unknown(state, report.error, REMEDIES[state]);
  }
  const { mode, isLeader, firstIndex, lastIndex, commitIndex, appliedIndex } = report.health;
  const leaderId = mode === "ha_standby" ? null : report.health.leaderId;
  // The first entry of a Raft log holds only the initial membership.
  if (!isLeader && lastIndex <= (mode === "ha_standby" ? 0 : 1))
    return { id, state: "empty", leaderId, copies: [], unknown: [] };
  if (report.log === undefined)
    return unknown("data", "it did not report its log", "repeat the command when it has started");
  const { history, lastWrite } = report.log;
  const source = { place: "peer", holder: id } as const;
  const log: Copy = {
    ...source,
    name: `${id}/log`,
    kind: "entries",
    after: firstIndex - 1,
    history,
    committed: commitIndex,
    lastWrite,
  };
  const store = committedCopy(
    { ...source, name: `${id}/store` },
    "state",
    historyUpTo(history, appliedIndex),
  );
  return {
    id,
    state: isLeader ? "leader" : "data",
    leaderId,
    copies: [store, log],
    unknown: [],
    members: report.health.peers.map((peer) => peer.id),
  };
}
