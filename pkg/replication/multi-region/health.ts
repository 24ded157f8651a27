import type { RegionId } from "../../base/index.ts";
import { regionProblems } from "../health/region-problems.ts";
import type { RegionHealth } from "../health-types.ts";
import { byCommand, type Diagnosis, diagnosisText, type HealthProblem } from "../problem.ts";
import type { RegionLag } from "./core/index.ts";
import { givenUpBy, type HistoryProblem } from "./history/describe.ts";
import type { RegionLinks } from "./links.ts";
import { REFUSAL_TEXTS } from "./refusals.ts";

export interface RegionHealthInput {
  readonly self: RegionId;
  readonly lag: ReadonlyMap<RegionId, RegionLag>;
  /** Only the leader streams changes, so only it knows the state of each stream. */
  readonly isLeading: boolean;
  readonly tickMs: number;
  /**
   * Mean size of an encoded change in bytes; undefined until a change has been read for sending.
   */
  readonly changeBytes: number | undefined;
  /** On an idle stream, only the connection state shows that a region is down. */
  readonly links: Pick<RegionLinks, "isConnected" | "addressOf" | "refusal">;
  clockAheadMs(region: RegionId): number;
  problemWith(region: RegionId): HistoryProblem | undefined;
  /** The number of entities that are known to differ from the region's. */
  differences(region: RegionId): number;
  /**
   * Why this node withholds changes from the region or refuses its changes, such as a settings
   * mismatch; undefined if it does neither.
   */
  objection(region: RegionId): string | undefined;
}

export interface RegionsHealth {
  readonly regions: readonly RegionHealth[];
  readonly problems: readonly HealthProblem[];
}

/** The health report of each other region. */
export function regionsHealth(deps: RegionHealthInput): RegionsHealth {
  const { lag, isLeading, tickMs, changeBytes, links, clockAheadMs, objection } = deps;
  const problems: HealthProblem[] = [];
  const regions = [...lag].map(([region, { entries, ticks, state: doing, reason }]) => {
    const isGone = doing === "streaming" && !links.isConnected(region);
    const isGivenUp = doing === "given_up" || reason === "lost";
    const problem = isGivenUp ? undefined : deps.problemWith(region);
    const differences = deps.differences(region);
    const linkState = isGone ? "asking" : doing;
    const refusal = isLeading && linkState === "asking" ? links.refusal(region) : undefined;
    const streamState = refusal === undefined ? linkState : "refused";
    const known = problem === undefined ? streamState : (problem.state ?? "refused");
    const state = isLeading || known === "given_up" ? known : "unknown";
    const diagnosis =
      problem ??
      withoutRemedy(objection(region) ?? refusal) ??
      (doing === "given_up" ? givenUp(region) : undefined) ??
      (reason === "lost" ? givenUpBy(region, deps.self) : undefined) ??
      withoutRemedy(REASONS[reason ?? state]) ??
      differing(differences);
    const report: RegionHealth = {
      region,
      state,
      reason: diagnosis === undefined ? null : diagnosisText(diagnosis),
      address: isLeading ? links.addressOf(region) : null,
      lagEntries: entries,
      lagBytes: bytesOf(entries, changeBytes),
      lagMs: ticks * tickMs,
      clockAheadMs: clockAheadMs(region),
      ...(problem && { history: problem.history }),
      ...(differences > 0 && { differences }),
    };
    problems.push(...regionProblems(report, diagnosis));
    return report;
  });
  return { regions, problems };
}

function withoutRemedy(cause: string | undefined): Diagnosis | undefined {
  return cause === undefined ? undefined : { cause };
}

function givenUp(region: RegionId): Diagnosis {
  const readmit = { name: "region readmit", args: [region], isConditional: true };
  const remedy = byCommand(readmit, (line) => `if it runs again, run ${line}`);
  return { cause: "it was given up, and receives no changes", remedy };
}

function differing(count: number): Diagnosis | undefined {
  if (count === 0) return undefined;
  const repair = { name: "region repair", args: [] };
  return {
    cause: `${count} of its entities ${count === 1 ? "differs" : "differ"} from this region's`,
    remedy: byCommand(repair, (line) => `nornicctl verify lists them, and ${line} chooses a side`),
  };
}

function bytesOf(entries: number, changeBytes: number | undefined): number | null {
  if (entries === 0) return 0;
  return changeBytes === undefined ? null : Math.round(entries * changeBytes);
}

const REASONS: Readonly<Record<string, string>> = {
  asking: "it does not answer, or has no leader",
  waiting: "it lacks changes of a third region that these changes depend on",
  needs_copy: "the changes it lacks are no longer retained: it needs a copy of this region",
  ...REFUSAL_TEXTS,
  ahead: "it has changes of this region that this region does not know: this is an old copy",
};
