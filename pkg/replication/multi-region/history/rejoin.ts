import type { RegionId } from "../../../base/index.ts";
import { ReplicationError } from "../../errors.ts";
import { NO_NONCE, streamOf } from "../../ports/index.ts";
import type { RegionRejoinResult } from "../../region-results.ts";
import type { SetAside } from "../../set-aside/index.ts";
import { seqOf } from "../core/index.ts";
import type { RegionAccess } from "../region-access.ts";
import { problemWith } from "./describe.ts";
import type { Contact } from "./gate.ts";
import { relationOf, type Side } from "./judge.ts";
import { forkedFrom, reportOf } from "./report.ts";

/**
 * MR-65: reports which changes only this region has and which only the source has. With `confirm`,
 * sets the data aside and commits the decision to replace it; the recovery then copies the source.
 */
export async function rejoin(
  access: RegionAccess,
  setAside: SetAside,
  contacts: readonly Contact[],
  { from, confirm }: { readonly from: RegionId | undefined; readonly confirm: boolean },
): Promise<RegionRejoinResult> {
  const info = await access.info();
  const candidates = contacts.filter((contact) => {
    const problem = problemWith(info, contact.region, contact);
    // That the other region is behind is no reason to copy it.
    return problem?.history === "behind" ? info.history?.recovery : problem;
  });
  const rival = candidates.find(({ verdict }) => verdict.conflict !== undefined) ?? candidates[0];
  const wanted = from ?? forkedFrom(info)[0] ?? rival?.region;
  const source = candidates.find(({ region }) => region === wanted);
  if (source === undefined) {
    const other = from === undefined ? "another region" : `region "${from}"`;
    throw refusal(`this region has no history conflict with ${other}`, "nornicctl region status");
  }
  if (source.report.condition === "copying")
    throw refusal(`region "${source.region}" is copying another region`, "retry when it is done");
  const own = { region: info.self, report: reportOf(info) };
  const recovery = { phase: "copying", from: source.region } as const;
  if (confirm && own.report.condition !== "copying") await setAside.keepState(false);
  if (confirm) await access.write({ op: "recovery", recovery, unmark: true });
  return {
    region: info.self,
    from: source.region,
    here: changesOnlyIn(own, source),
    there: changesOnlyIn(source, own),
    started: confirm,
  };
}

function changesOnlyIn(side: Side, other: Side): RegionRejoinResult["here"] {
  return [...side.report.have]
    .map(([origin, last]) => ({ origin, first: lastCommon(origin, side, other) + 1, last }))
    .filter(({ first, last }) => first <= last);
}

/** Where no nonce shows the fork, only the changes that were acknowledged are taken as common. */
function lastCommon(origin: RegionId, a: Side, b: Side): number {
  const { common } = relationOf(origin, a, b);
  const writer = [a, b].find(({ region }) => region === origin);
  const isProven = [a, b].every(({ report }) => {
    const timeline = streamOf(report.streams, origin).timelines.findLast(
      ([first]) => first <= common,
    );
    return timeline !== undefined && timeline[1] !== NO_NONCE;
  });
  if (isProven || writer?.report.condition !== "forked") return common;
  return Math.min(common, seqOf(writer.report.floor, origin));
}

function refusal(cause: string, hint: string): ReplicationError {
  return new ReplicationError("CONFLICT", `${cause}; nothing was changed`, { hint });
}
