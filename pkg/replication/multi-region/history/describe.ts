import type { RegionId } from "../../../base/index.ts";
import { problem } from "../../catalogue.ts";
import { ReplicationError } from "../../errors.ts";
import type { RegionHealth } from "../../health-types.ts";
import type { RegionInfo } from "../../ports/index.ts";
import { byCommand, type Diagnosis, type HealthProblem } from "../../problem.ts";
import type { Contact } from "./gate.ts";
import { conditionOf, forkedFrom } from "./report.ts";

export interface HistoryProblem extends Diagnosis {
  readonly history: NonNullable<RegionHealth["history"]>;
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
  if (source !== undefined) return { history, ...forked(self, source) };
  if (other === "forked") return { history, ...forked(region, self) };
  if (conflict !== undefined && own !== "copying") {
    const cause = `the two regions hold different histories of region "${conflict.origin}"`;
    const remedy = byCommand(
      { name: "region rejoin", args: [] },
      (line) => `run ${line} in the region whose history is to be discarded`,
    );
    return { history, cause, remedy };
  }
  if (own !== "open") return { history: "behind", cause: recoveryText(info) };
  if (other !== "open") {
    const cause = `region "${region}" takes no writes until it has copied or merged the data of another region`;
    return { history: "behind", cause };
  }
  if (contact?.verdict.split === undefined) return undefined;
  const cause = splitText(info, contact) + (mergeDelay === undefined ? "" : `: ${mergeDelay}`);
  return { history: "behind", state: "needs_copy", cause };
}

export function givenUpBy(region: RegionId, self: RegionId): Diagnosis {
  const readmit = { name: "region readmit", args: [self], place: region };
  const remedy = byCommand(readmit, (line) => `in "${region}", run ${line}`);
  return { cause: "it has given this region up", remedy };
}

function splitText({ self }: RegionInfo, { region, verdict }: Contact): string {
  const lacking = verdict.split?.lacksHere ? self : region;
  return `region "${lacking}" lacks changes that are no longer retained, so the regions are merging their data`;
}

/**
 * MR-62, MR-63: why a forked or recovering region refuses requests.
 * @param isSuspect - whether the leader has a verdict that is not committed yet
 * @param delay - why the recovery makes no progress, if known
 */
export function ownHistoryProblem(
  info: RegionInfo,
  isSuspect: boolean,
  delay: Diagnosis | undefined,
): HealthProblem | undefined {
  const [source] = forkedFrom(info);
  if (source !== undefined) {
    const { cause, remedy } = forked(info.self, source);
    return problem("region_forked", cause, { remedy });
  }
  if (!isSuspect && conditionOf(info) === "open") return undefined;
  const cause = recoveryText(info) + (delay === undefined ? "" : `: ${delay.cause}`);
  return problem("region_recovering", cause, { remedy: delay?.remedy });
}

/** The error for a request to a region that has this problem. */
export function historyRefusal({ code, message }: HealthProblem): ReplicationError {
  if (code === "leadership_uncertain") return new ReplicationError("NO_LEADER", message);
  if (code === "region_forked") {
    const hint = "nornicctl region rejoin shows what each side would lose";
    return new ReplicationError("CONFLICT", message, { hint });
  }
  return new ReplicationError("LAGGING", message, {
    retryAfterMs: 1_000,
    hint: "retry, or use another region; nornicctl region status shows the progress",
  });
}

function forked(region: RegionId, source: RegionId): Diagnosis {
  const rejoin = { name: "region rejoin", args: ["--from", source], place: region };
  return {
    cause: `region "${region}" runs on old or foreign data whose history differs from that in another region, and takes no writes`,
    remedy: byCommand(rejoin, (line) => `in "${region}", run ${line}`),
  };
}

function recoveryText({ self: region, history }: RegionInfo): string {
  const staged = history?.merge;
  if (staged?.state)
    return `region "${region}" is merging the data of another region (${staged.next} of ${staged.pages} pages), and takes no requests until it is done`;
  return `region "${region}" runs on old or empty data, and takes no writes until it has copied another region`;
}
