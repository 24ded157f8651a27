import { type LogIndex, type Position, type Term, termOfNewHistory } from "../../base/index.ts";
import type { FileSystem } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { HISTORY_RULES, type History, type NodeHistory } from "../history/index.ts";
import { lastRecoveryOf } from "../history/supersession.ts";
import type { LogStore } from "../ports/index.ts";
import {
  allMembers,
  type ConfigEntry,
  decodeMembership,
  encodeMembership,
  type Learner,
  type Member,
  type Membership,
  placementOf,
} from "./core/membership.ts";
import { MembersFile } from "./membership/members-file.ts";

/** The log state of a stopped node, from which a forced recovery would continue. */
export interface RecoveryInfo {
  readonly last: Position;
  readonly term: Term;
  /**
   * The commit index known to this node. Later entries may or may not have been committed and
   * acknowledged to clients.
   */
  readonly commit: LogIndex;
  /** The latest membership configuration; null if the log has none, as in mode `standalone`. */
  readonly members: ConfigEntry | null;
}

export interface RecoveryInfoDeps {
  readonly log: Pick<LogStore, "base" | "last" | "hardState" | "outline" | "read">;
  /**
   * The directory of the members file, which stores the configurations compacted out of the log.
   */
  readonly directory: string;
  readonly fileSystem: FileSystem;
}

/**
 * Reads the log state of a stopped node without modifying it.
 * @throws ReplicationError `CONFLICT` if a snapshot install was interrupted
 */
export function readRecoveryInfo({ log, directory, fileSystem }: RecoveryInfoDeps): RecoveryInfo {
  const stored = new MembersFile(fileSystem, directory).read();
  if (stored.installing !== null) {
    throw new ReplicationError("CONFLICT", "a snapshot install was interrupted on this node", {
      hint: "start the node to finish the install, stop it, and run the command again",
    });
  }
  const { last, hardState, base } = log;
  const before = stored.configs.findLast(({ index }) => index <= base.index);
  const members = newestInLog(log) ?? before ?? null;
  return { last, term: hardState.term, commit: hardState.commit, members };
}

/**
 * Forces a single-voter cluster by appending a configuration without consensus. The lost members
 * may have had later entries at the same indexes, so the new entry gets a term far above any that
 * they used, much like a new PostgreSQL timeline. On its next start the node elects itself and
 * commits its whole log. Durable on return.
 * @returns the position of the configuration entry
 */
export async function forceSingleVoter(
  log: LogStore,
  self: Member,
  nowMs: number,
  learners: readonly Learner[] = [],
): Promise<Position> {
  const { hardState, last } = log;
  const term = recoveryTerm(log, nowMs);
  const index = (last.index + 1) as LogIndex;
  const payload = encodeMembership({ voters: [self], outgoing: [], learners });
  log.saveHardState({ ...hardState, term, votedFor: self.id });
  log.append([{ index, term, kind: "config", payload }]);
  await log.sync();
  return { index, term };
}

function recoveryTerm({ hardState, last }: LogStore, nowMs: number): Term {
  return termOfNewHistory(Math.max(hardState.term, last.term) as Term, nowMs);
}

export interface StoppedMember {
  readonly self: Member;
  readonly log: LogStore;
  readonly history: NodeHistory;
}

/** The members that an operator declares lost, and the membership to which they belong. */
export interface Declaration {
  readonly lost: readonly string[];
  readonly membership: Membership;
  /** The survivors' logs whose writes the operator gives up. */
  readonly abandoned?: readonly History[];
}

/**
 * HI-13: forces a single voter, and records the lost members in its history. All other members
 * become learners, so that the leader contacts both survivors and nodes that return.
 */
export async function supersedeMembers(
  { self, log, history }: StoppedMember,
  { lost, membership, abandoned }: Declaration,
  nowMs: number,
): Promise<Position> {
  const members = allMembers(membership);
  const voter: Member = { ...placementOf(members.find(({ id }) => id === self.id) ?? {}), ...self };
  const learners = members
    .filter(({ id }) => id !== self.id)
    .map((member) => ({ ...member, disk: null, promote: regainsVote(member, voter, membership) }));
  const { fence } = history;
  // A recovery on a fenced node overrules the one that fenced it.
  const isFenced = fence && HISTORY_RULES.supersededSide(history.current(), fence) === "own";
  const overruled = (isFenced && lastRecoveryOf(fence.timelines)?.writer) || [];
  // The timeline has no effect until the log has its entry, so a crash in between changes nothing.
  history.beginRecovery(recoveryTerm(log, nowMs), [...new Set(lost.concat(overruled))], abandoned);
  await history.write();
  return forceSingleVoter(log, voter, nowMs, learners);
}

/** With a primary region, the voters move to the survivor's region. */
function regainsVote(member: Member, survivor: Member, { voters, learners }: Membership): boolean {
  if (survivor.region !== undefined && member.region !== undefined)
    return member.region === survivor.region && !member.learnerOnly;
  return [...voters, ...learners.filter(({ promote }) => promote)].some(
    ({ id }) => id === member.id,
  );
}

export function newestInLog(log: RecoveryInfoDeps["log"]): ConfigEntry | undefined {
  const index = log.outline().configs.at(-1);
  if (index === undefined) return undefined;
  const [entry] = log.read(index, index, 1);
  const membership = entry && decodeMembership(entry.payload);
  if (membership !== undefined) return { index, membership };
  throw new ReplicationError("STORAGE_FAILED", `log entry ${index} is not a valid membership`);
}
