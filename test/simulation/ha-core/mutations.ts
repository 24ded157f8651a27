import { RULES, type Rules } from "../../../pkg/replication/ha-standby/core/index.ts";

/** A planted bug: the production rules with one decision replaced. */
export interface Mutation {
  readonly name: string;
  /** The first seed that exposes the bug within 4,000 steps. */
  readonly seed: number;
  /** The run length, for a bug that needs more steps. */
  readonly steps?: number;
  readonly rules: Partial<Rules>;
}

const never = () => false;
const always = () => true;

/** Each is a mistake that a real system has made; the checkers must find every one. */
export const MUTATIONS: readonly Mutation[] = [
  {
    name: "a primary of an older epoch is accepted (FC-088)",
    seed: 3,
    rules: { acceptsEpoch: always },
  },
  {
    name: "a fence is answered before it is durable (FC-084)",
    seed: 1,
    rules: { mustHold: never },
  },
  {
    name: "a lease never expires (FC-086)",
    seed: 24,
    rules: { isUnexpired: ({ requestedAt }) => requestedAt > 0 },
  },
  {
    name: "a lease is trusted for twice its TTL",
    seed: 109,
    steps: 7000,
    rules: {
      isUnexpired: (request) => RULES.isUnexpired({ ...request, ttlTicks: 2 * request.ttlTicks }),
    },
  },
  {
    name: "a lease survives a stall (FC-079)",
    seed: 24,
    rules: { isUnexpired: (request) => RULES.isUnexpired({ ...request, floor: 0 }) },
  },
  {
    name: "a primary without its arbiter continues without promises (FC-087)",
    seed: 17,
    rules: { hasAllPromises: always },
  },
  {
    name: "write authority is not checked before the response (FC-101)",
    seed: 6,
    rules: { mayAcknowledge: always },
  },
  {
    name: "semi_sync is acknowledged without any standby (FC-104)",
    seed: 6,
    rules: { semiSyncCommitIndex: ({ durable }) => durable },
  },
  {
    name: "sync waits for one standby only",
    seed: 8,
    rules: {
      syncCommitIndex: ({ durable, sets }) => {
        const there = sets.flat().map((one) => one.durable);
        return Math.min(durable, Math.max(...there, there.length > 0 ? 0 : durable));
      },
    },
  },
  {
    name: "sync counts received entries as durable (FC-105)",
    seed: 3,
    rules: {
      syncCommitIndex: ({ durable, sets }) =>
        Math.min(durable, ...sets.flat().map((one) => one.received)),
    },
  },
  {
    name: "writes continue before the arbiter records a standby's removal (FC-102)",
    seed: 12,
    rules: { setsInForce: (known, unresolved) => [unresolved.at(-1) ?? known] },
  },
  {
    name: "unresolved in-sync set updates are ignored (FC-102)",
    seed: 6,
    rules: { setsInForce: (known) => [known] },
  },
  {
    name: "a standby reports received entries as durable (FC-105)",
    seed: 1,
    rules: { reportedDurable: (received) => received },
  },
  {
    name: "a divergent tail is truncated without salvage (FC-091)",
    seed: 3,
    rules: { mustSalvage: never },
  },
  {
    name: "committed entries are truncated (FC-092)",
    seed: 29,
    rules: { needsSnapshot: (common) => common === null },
  },
  {
    name: "a standby that was not reported in sync is promoted (FC-095)",
    seed: 1,
    rules: { isReady: always },
  },
  {
    name: "the standby that is behind is promoted (FC-090)",
    seed: 11,
    rules: { hasNewestLog: always },
  },
  {
    name: "a standby that may have a newer log is not consulted",
    seed: 34,
    rules: { haveAllResponded: always },
  },
  {
    name: "any candidate counts as the last lease holder",
    seed: 4,
    rules: { isLastPrimary: always },
  },
  {
    name: "a standby's commit index passes its durable index",
    seed: 1,
    rules: { commitBound: (reported, verified) => Math.min(reported, verified) },
  },
  { name: "a wiped standby keeps its old progress", seed: 1, rules: { isSameDisk: always } },
];

export function mutate(mutation: Mutation): Rules {
  return { ...RULES, ...mutation.rules };
}
