import { type JsonValue, type LogIndex, type NodeId, parseNodeId } from "../../../base/index.ts";

/** The settings that a member of a cluster with a primary region announces. Empty in mode `raft`. */
export interface Placement {
  readonly region?: string;
  /** The member has `cluster.raft.learner` set, so it does not vote in a primary region either. */
  readonly learnerOnly?: true;
}

/**
 * A cluster member. `disk` is the id of its data directory, which changes when the directory is
 * wiped. Quorums identify a member by `id` and `disk` together, not by its address. `disk` is null
 * for an initial voter that has not responded yet, and such a member counts only in the bootstrap
 * election.
 */
export interface Member extends Placement {
  readonly id: NodeId;
  readonly address: string;
  readonly disk: string | null;
}

export interface Learner extends Member {
  /** If true, the leader promotes this learner to voter once it has caught up. */
  readonly promote: boolean;
}

/**
 * A cluster configuration. While `outgoing` is not empty the cluster is in joint consensus: a
 * decision needs a majority of `voters` and a majority of `outgoing` (Raft paper, section 6).
 */
export interface Membership {
  readonly voters: readonly Member[];
  readonly outgoing: readonly Member[];
  readonly learners: readonly Learner[];
}

/** A membership and the index of the entry that carries it. */
export interface ConfigEntry {
  readonly index: LogIndex;
  readonly membership: Membership;
}

export const NO_MEMBERS: Membership = { voters: [], outgoing: [], learners: [] };
/** Maximum number of voters and learners together. */
export const MEMBERS_MAX = 64;

export function isJoint(membership: Membership): boolean {
  return membership.outgoing.length > 0;
}

/** Returns the distinct member ids in a deterministic order. */
export function memberIds(membership: Membership): readonly NodeId[] {
  const ids = new Set<NodeId>();
  for (const member of membership.voters) ids.add(member.id);
  for (const member of membership.outgoing) ids.add(member.id);
  for (const member of membership.learners) ids.add(member.id);
  return [...ids];
}

/** Returns each member once. An outgoing voter that stays a member is listed in its new role. */
export function allMembers({ voters, outgoing, learners }: Membership): readonly Member[] {
  const staying: readonly Member[] = [...voters, ...learners];
  return [...staying, ...outgoing.filter(({ id }) => !staying.some((other) => other.id === id))];
}

/** The region of all voters; undefined if they are in several regions, or one has no region. */
export function primaryRegionOf({ voters }: Membership): string | undefined {
  const region = voters[0]?.region;
  return voters.every((voter) => voter.region === region) ? region : undefined;
}

/** True if there is a primary region, and the member is known to be in another one. */
export function isRemote(membership: Membership, { region }: Placement): boolean {
  return region !== undefined && (primaryRegionOf(membership) ?? region) !== region;
}

export function isSamePlacement(a: Placement, b: Placement): boolean {
  return a.region === b.region && a.learnerOnly === b.learnerOnly;
}

/** Extracts a placement from a member, from settings or from parsed JSON. */
export function placementOf(from: {
  readonly region?: unknown;
  readonly learnerOnly?: unknown;
}): Placement {
  const { region, learnerOnly } = from;
  if (typeof region !== "string") return {};
  return learnerOnly === true ? { region, learnerOnly } : { region };
}

export function includes(membership: Membership, id: NodeId): boolean {
  return (
    findVoter(membership, id) !== undefined ||
    membership.learners.some((learner) => learner.id === id)
  );
}

/** Finds a voter in the incoming or the outgoing set. */
export function findVoter(membership: Membership, id: NodeId): Member | undefined {
  return (
    membership.voters.find((member) => member.id === id) ??
    membership.outgoing.find((member) => member.id === id)
  );
}

/**
 * True if the configuration has a voter with this node id and disk id. An unknown (null) disk id
 * matches only null.
 */
export function isVoter(membership: Membership, id: NodeId, disk: string | null): boolean {
  const has = (member: Member) => member.id === id && member.disk === disk;
  return membership.voters.some(has) || membership.outgoing.some(has);
}

/** Builds the initial configuration. The voters are sorted, so that all nodes encode the same bytes. */
export function bootstrapMembership(
  initialVoters: readonly (Omit<Member, "disk"> & Partial<Member>)[],
): Membership {
  const voters = initialVoters.map((voter) => asMember({ ...voter, disk: voter.disk ?? null }));
  voters.sort((a, b) => (a.id < b.id ? -1 : 1));
  return { voters, outgoing: [], learners: [] };
}

/** Copies only the fields of a member, in the order of their encoding. */
export function asMember(member: Member): Member {
  return { id: member.id, address: member.address, disk: member.disk, ...placementOf(member) };
}

const text = new TextEncoder();

/** Encodes the payload of a `config` entry. */
export function encodeMembership(membership: Membership): Uint8Array {
  return text.encode(
    JSON.stringify({
      voters: membership.voters.map(asMember),
      outgoing: membership.outgoing.map(asMember),
      learners: membership.learners.map((item) => ({ ...asMember(item), promote: item.promote })),
    }),
  );
}

/** @returns undefined if the payload is not a valid membership */
export function decodeMembership(payload: Uint8Array): Membership | undefined {
  try {
    return toMembership(JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(payload)));
  } catch {
    return undefined;
  }
}

/** @returns undefined if the value is not a valid membership */
export function toMembership(value: JsonValue): Membership | undefined {
  if (!isRecord(value)) return undefined;
  const voters = toList(value.voters, toMember);
  const outgoing = toList(value.outgoing, toMember);
  const learners = toList(value.learners, toLearner);
  if (voters === undefined || outgoing === undefined || learners === undefined) return undefined;
  return voters.length === 0 ? undefined : { voters, outgoing, learners };
}

type Fields = { readonly [key: string]: JsonValue | undefined };

function isRecord(value: JsonValue | undefined): value is Fields & JsonValue {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function toList<T extends Member>(
  value: JsonValue | undefined,
  parseMember: (value: JsonValue) => T | undefined,
): readonly T[] | undefined {
  if (!Array.isArray(value) || value.length > MEMBERS_MAX) return undefined;
  const list: T[] = [];
  for (const item of value as readonly JsonValue[]) {
    const member = parseMember(item);
    if (member === undefined || list.some((other) => other.id === member.id)) return undefined;
    list.push(member);
  }
  return list;
}

function toMember(value: JsonValue): Member | undefined {
  if (!isRecord(value)) return undefined;
  const { id, address, disk } = value;
  if (typeof id !== "string" || typeof address !== "string") return undefined;
  if (disk !== null && typeof disk !== "string") return undefined;
  const parsed = parseNodeId(id);
  return parsed === undefined
    ? undefined
    : { id: parsed, address, disk, ...placementOf(value as Fields) };
}

function toLearner(value: JsonValue): Learner | undefined {
  const member = toMember(value);
  if (member === undefined || !isRecord(value) || typeof value.promote !== "boolean") {
    return undefined;
  }
  return { ...member, promote: value.promote };
}
