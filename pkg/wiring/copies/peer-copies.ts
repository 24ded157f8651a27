import { EMPTY_HISTORY, type History, historyUpTo } from "../../replication/history/index.js";
import type { MemberReport, MemberResponse } from "../survey-members.js";
import { type Copies, type Copy, committedCopy } from "./copy.js";

export interface PeerCopies extends Copies {
  readonly id: string;
  /** A `refusing` peer runs, but does not tell what it holds. */
  readonly state: "leader" | "data" | "empty" | "silent" | "refusing";
  /** The Raft leader that it follows. */
  readonly leaderId?: string | null | undefined;
  /** Whether its release sends log entries to a stopped node. */
  readonly servesEntries?: boolean | undefined;
  /** The other members, as the peer lists them. */
  readonly members?: readonly string[] | undefined;
}

const REMEDIES = {
  silent: "start it",
  refusing: "check that the nodes have the same cluster secret, certificates and cluster id",
};

/** @param own - this node's history, which completes the report of an earlier release */
export function peerCopies(report: MemberReport, own: History = EMPTY_HISTORY): PeerCopies {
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
  const history = report.log?.history ?? inferHistory(report, own);
  if (history === undefined)
    return unknown(
      "data",
      "it does not report its last term",
      "compare the logs as nornicctl recover describes",
    );
  const source = { place: "peer", holder: id } as const;
  const log: Copy = {
    ...source,
    name: `${id}/log`,
    kind: "entries",
    after: firstIndex - 1,
    history,
    committed: commitIndex,
    lastWrite: report.log?.lastWrite ?? lastIndex,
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
    servesEntries: report.log?.servesEntries,
    members: report.health.peers.map((peer) => peer.id),
  };
}

/** By log matching, a peer of the same database shares this node's timelines up to its last term. */
function inferHistory({ health, report }: MemberResponse, own: History): History | undefined {
  const { lastIndex: last, leaderId, mode } = health;
  const term = leaderId !== null || mode === "ha_standby" ? health.term : report?.lastTerm;
  if (term === undefined) return undefined;
  const id = health.history?.id ?? own.origin?.id;
  const isOwn = id === undefined || id === own.origin?.id;
  const timelines = isOwn
    ? own.timelines.filter((one) => one.term <= term && one.first <= last)
    : [];
  if (timelines.at(-1)?.term !== term) {
    if (timelines.at(-1)?.first === last) timelines.pop();
    timelines.push({ first: last, term, id: null, writer: null, cause: "unknown" });
  }
  // The terms between this node's last entry and the peer's are unknown, so claim none.
  const hasGap = timelines.at(-1)?.first === last && last > own.last + 1;
  const origin = isOwn ? own.origin : { id, first: 1, isFinal: true };
  return { origin, timelines: hasGap ? timelines.slice(-1) : timelines, last };
}
