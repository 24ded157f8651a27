import type { RegionId } from "../../../base/index.js";
import { ReplicationError } from "../../errors.js";
import type { RegionInfo } from "../../ports/index.js";
import type { RegionHealth } from "../../replicator.js";
import type { Contact } from "./gate.js";
import { conditionOf, forkedFrom } from "./report.js";

export interface HistoryProblem {
  readonly history: NonNullable<RegionHealth["history"]>;
  readonly reason: string;
}

/** Why no changes are exchanged with a region, if their histories are the cause. */
export function problemWith(
  info: RegionInfo,
  region: RegionId,
  contact: Contact | undefined,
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
  if (own === "open" && other === "open") return undefined;
  return { history: "behind", reason: behindText(own === "open" ? region : self) };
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
  const cause = behindText(info.self) + (delay === undefined ? "" : `: ${delay}`);
  return new ReplicationError("LAGGING", cause, {
    retryAfterMs: 1_000,
    hint: "retry, or use another region; nornicctl region status shows the progress",
  });
}

function forkText(region: RegionId, source: RegionId): string {
  return `region "${region}" runs on old or foreign data whose history differs from that in another region, and takes no writes; in "${region}", run nornicctl region rejoin --from ${source}`;
}

function behindText(region: RegionId): string {
  return `region "${region}" runs on old or empty data, and takes no writes until it has copied another region`;
}
