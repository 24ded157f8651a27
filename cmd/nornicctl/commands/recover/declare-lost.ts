import { sh } from "../../../../pkg/base/shell.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { hasQuorum } from "../../../../pkg/replication/quorum/index.ts";
import { allMembers, type Membership } from "../../../../pkg/replication/raft/core/membership.ts";
import { type Declaration, newestInLog } from "../../../../pkg/replication/raft/force-recovery.ts";
import { extendLog } from "../../../../pkg/wiring/copies/extend-log.ts";
import { peerCopies } from "../../../../pkg/wiring/copies/peer-copies.ts";
import type { NodeSystem } from "../../../../pkg/wiring/node-system.ts";
import { surveyMembers } from "../../../../pkg/wiring/survey-members.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import { expandRegions, requireKnown } from "./lost-names.ts";
import { withStoppedMember } from "./stopped-member.ts";

export interface LossOptions {
  readonly yes?: boolean | undefined;
  readonly lost: readonly string[];
  /** The running survivor whose later entries are copied first. */
  readonly from?: string | undefined;
  /** An operator's choice of a side gives up the writes that only the survivors now have. */
  readonly keep?: string | undefined;
  /** The membership of a node that has been rebuilt, whose new log has none. */
  readonly former?: Membership | undefined;
}

/** Resolves the names of `recover --lost`, and with `yes` copies the entries of a survivor. */
export function declareLost(
  loaded: LoadedConfig,
  { yes, lost: names, from, keep, former }: LossOptions,
  system: NodeSystem,
): Promise<Declaration> {
  return withStoppedMember(loaded, system, async (member) => {
    const stored = member.info.members?.membership ?? former;
    if (stored === undefined)
      throw usageError("nothing was changed: this node has stored no membership", "omit --lost");
    const others = allMembers(stored).filter(({ id }) => id !== member.self.id);
    const lost = expandRegions(names, others);
    requireKnown(
      lost,
      others.map(({ id }) => id),
    );
    const source = others.find(({ id }) => id === from && !lost.includes(id));
    if (from !== undefined && source === undefined)
      throw usageError(
        `nothing was changed: ${sh`--from ${from}`} names no surviving peer`,
        "omit --from",
      );
    if (yes && source !== undefined)
      await extendLog(member, source, { system, config: loaded.config });
    const newest = newestInLog(member.log);
    const isCopied = newest !== undefined && newest.index > member.info.last.index;
    if (isCopied && hasQuorum(newest.membership, ({ id }) => !lost.includes(id)))
      throw needlessRecovery();
    const asked = yes && keep !== undefined ? others.filter(({ id }) => !lost.includes(id)) : [];
    const reports = await surveyMembers(system, loaded.config, member.self.id, asked);
    const abandoned = reports.flatMap((report) => peerCopies(report).copies.at(-1)?.history ?? []);
    return { lost, membership: newest?.membership ?? stored, abandoned };
  });
}

/** The survivors may have elected a leader since the plan was made, and a recovery would fork from it. */
function needlessRecovery(): Failure {
  return new Failure(
    EXIT.failed,
    "CONFLICT",
    "the node was not recovered: the copied entries change the membership, so that the survivors have a quorum",
    "start the node; if no leader is elected, run nornicctl doctor again",
  );
}
