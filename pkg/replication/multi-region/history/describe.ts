import type { RegionId } from "../../../base/index.js";
import { ReplicationError } from "../../errors.js";
import type { RegionInfo } from "../../ports/index.js";
import type { RegionHealth } from "../../replicator.js";
import type { Contact } from "./gate.js";
import { conditionOf, forkedFrom } from "./report.js";

export interface HistoryProblem {
  readonly history: NonNullable<RegionHealth["history"]>;
  readonly reason: string;
  /** The state to show for the stream, instead of `refused`. */
  readonly state?: "needs_copy";
}

/** Why no changes are exchanged with a region, if their histories are the cause. */
export function problemWith(
  info: RegionInfo,
  region: RegionId,
  contact: Contact | undefined,
  mergeDelay?: string,
): HistoryProblem | undefined {
  const { self } = info;
  const conflict = contact?.verdict.conflict;
  const own = conditionOf(info);
  const other = contact?.report.condition ?? "open";
  const history = conflict?.kind ?? "forked";
  const [source] = forkedFrom(info);
  if (source !== undefined) return { history, reason: forkText(self, source) };
  if (other === "forked") return { history, reason: forkText(region, self) };
  if (conflict !== undefined && own !== "copying") {
    const reason = `the two regions hold different histories of region "${conflict.origin}"; run nornicctl region rejoin in the region whose history is to be discarded`;
    return { history, reason };
  }
  if (own !== "open") return { history: "behind", reason: recoveryText(info) };
  if (other !== "open") {
    const reason = `region "${region}" takes no writes until it has copied or merged the data of another region`;
    return { history: "behind", reason };
  }
  if (contact?.verdict.split === undefined) return undefined;
  const reason = splitText(info, contact) + (mergeDelay === undefined ? "" : `: ${mergeDelay}`);
  return { history: "behind", state: "needs_copy", reason };
}

export function givenUpByText(region: RegionId, self: RegionId): string {
  return `it has given this region up; in "${region}", run nornicctl region readmit ${self}`;
}

function splitText({ self, canMerge }: RegionInfo, { region, report, verdict }: Contact): string {
  const lacking = verdict.split?.lacksHere ? self : region;
  const cause = `region "${lacking}" lacks changes that are no longer retained`;
  if (canMerge && report.merge?.isEnabled) return `${cause}, so the regions are merging their data`;
  return `${cause}, and regions can merge only from format level 9 on; in "${canMerge ? region : self}", run nornicctl upgrade finish`;
}

/**
 * MR-62, MR-63: the error with which a forked or recovering region refuses requests.
 * @param isSuspect - whether the leader has a verdict that is not committed yet
 * @param delay - why the recovery makes no progress, if known
 */
export function historyRefusal(
  info: RegionInfo,
  isSuspect: boolean,
  delay: string | undefined,
): ReplicationError | undefined {
  const [source] = forkedFrom(info);
  if (source !== undefined) {
    const hint = "nornicctl region rejoin shows what each side would lose";
    return new ReplicationError("CONFLICT", forkText(info.self, source), { hint });
  }
  if (!isSuspect && conditionOf(info) === "open") return undefined;
  const cause = recoveryText(info) + (delay === undefined ? "" : `: ${delay}`);
  return new ReplicationError("LAGGING", cause, {
    retryAfterMs: 1_000,
    hint: "retry, or use another region; nornicctl region status shows the progress",
  });
}

function forkText(region: RegionId, source: RegionId): string {
  return `region "${region}" runs on old or foreign data whose history differs from that in another region, and takes no writes; in "${region}", run nornicctl region rejoin --from ${source}`;
}

function recoveryText({ self: region, history }: RegionInfo): string {
  const staged = history?.merge;
  if (staged?.state)
    return `region "${region}" is merging the data of another region (${staged.next} of ${staged.pages} pages), and takes no requests until it is done`;
  return `region "${region}" runs on old or empty data, and takes no writes until it has copied another region`;
}
