import { formatList } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import { describeConflict } from "../../../../pkg/replication/history/index.ts";
import { ownText, type Sides } from "../../commands/rejoin/sides.ts";
import { rangeText } from "../../output.ts";
import { NOTHING, onFiles, type Plan, type Remedy } from "./plan.ts";

export const REJOIN = onFiles("rejoin", "--yes");

/**
 * Plans the end of a conflict between log histories.
 * @param doesOnlyOtherLead - true on at most one side, so that two sides never yield to each other
 */
export function planFork(
  { node, conflicts, own, isForced }: Sides,
  doesOnlyOtherLead: boolean,
): Plan {
  const peers = conflicts.map(({ peer }) => peer).sort();
  const hasWrites = own === null || own.writes > 0 || own.compacted > 0;
  const losses = [
    ...(isForced ? [`the restore or recovery on the side of ${node}, which is undone`] : []),
    ...(hasWrites ? [`what only ${node} has, which is set aside: ${ownText(own)}`] : []),
  ];
  const yielding: Remedy = {
    steps: [REJOIN],
    loses: losses.join("; ") || NOTHING,
    next: "do the same on the other nodes of this side, stop all of them, then start them",
  };
  const theirs = conflicts.map(
    ({ peer, commonIndex, peerIndex }) =>
      `entries ${rangeText(commonIndex + 1, peerIndex)} of ${peer}`,
  );
  const prevailing: Remedy = {
    loses: `the writes in ${formatList(theirs)}, which doctor counts there`,
    next: `on ${formatList(peers)}, run ${sh`nornicctl doctor --keep ${node} --yes`}; if no node leads afterwards, run here: ${sh`nornicctl doctor --lost ${peers.join()}`}`,
  };
  const plan: Plan = {
    problem: conflicts.map(describeConflict).join("; "),
    sides: { [node]: prevailing, ...Object.fromEntries(peers.map((peer) => [peer, yielding])) },
  };
  // The operator who declared one side lost has already chosen.
  if (conflicts.some(({ superseded }) => superseded === "own"))
    return {
      ...plan,
      ...yielding,
      next: `restart the node, which copies the data of ${formatList(peers)}`,
    };
  if (conflicts.every(({ superseded }) => superseded === "peer"))
    return {
      ...plan,
      next: `on ${formatList(peers)}, run nornicctl doctor --yes, and restart the node`,
    };
  return losses.length === 0 && doesOnlyOtherLead ? { ...plan, ...yielding } : plan;
}
