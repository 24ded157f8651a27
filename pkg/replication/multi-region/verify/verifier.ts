import type { LogIndex, RegionId } from "../../../base/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import type { RegionMetrics } from "../../health/region-metrics.ts";
import type { EntityText, KeyRange, RegionInfo } from "../../ports/index.ts";
import { diagnosisText } from "../../problem.ts";
import type {
  RegionComparison,
  RegionDifference,
  RegionRepairResult,
  RegionsVerification,
} from "../../region-results.ts";
import type { SetAside } from "../../set-aside/index.ts";
import type { HistoryProblem } from "../history/describe.ts";
import { peersOf } from "../history/report.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import type { RegionEvent } from "../notes.ts";
import type { RegionAccess } from "../region-access.ts";
import { examine, type Finding } from "./examine.ts";
import { type ScanResult, scan } from "./scan.ts";

export interface RegionVerifierDeps {
  readonly access: RegionAccess;
  readonly clock: Clock;
  readonly setAside: SetAside;
  readonly intervalMs: number;
  readonly metrics: Pick<RegionMetrics, "verified" | "repaired">;
  info(): RegionInfo;
  applied(): LogIndex;
  problemWith(region: RegionId): HistoryProblem | undefined;
  /** @throws ReplicationError unless the region's leader responds with a compatible history */
  assertCompatible(region: RegionId): Promise<void>;
  note(event: RegionEvent, region: RegionId, reason: string): void;
}

const { verifyPages, differencesMax } = REGION_STREAM_LIMITS;
const NOTHING = { compared: 0, skipped: 0, differences: [], repaired: [] } as const;

/**
 * MR-66, MR-67: compares this region's content with that of the others during one leadership. A
 * region repairs only itself, and asks the other one to examine the differences that remain.
 */
export class RegionVerifier {
  readonly #deps: RegionVerifierDeps;
  readonly #differences = new Map<RegionId, readonly RegionDifference[]>();
  /** Where the next periodic round continues. */
  readonly #rest = new Map<RegionId, readonly KeyRange[] | undefined>();
  #dueMs: number;
  #isRunning = false;
  #isUrgent = false;

  constructor(deps: RegionVerifierDeps) {
    this.#deps = deps;
    this.#dueMs = deps.clock.monotonicMs() + deps.intervalMs;
  }

  differencesWith(region: RegionId): readonly RegionDifference[] {
    return this.#differences.get(region) ?? [];
  }

  /** Makes the next round immediate and complete, because local data is known to be corrupt. */
  runNow(): void {
    this.#isUrgent = true;
  }

  tick(): void {
    const { clock, intervalMs } = this.#deps;
    if (this.#isRunning || (!this.#isUrgent && clock.monotonicMs() < this.#dueMs)) return;
    const isComplete = this.#isUrgent;
    this.#isUrgent = false;
    this.#isRunning = true;
    void this.verify(isComplete).then(() => {
      this.#isRunning = false;
      this.#dueMs = clock.monotonicMs() + intervalMs;
    });
  }

  async verify(isComplete = true): Promise<RegionsVerification> {
    const regions: RegionComparison[] = [];
    for (const region of peersOf(this.#deps.info())) {
      const comparison = await this.#compare(region, isComplete).catch((error: Error) =>
        this.#notCompared(region, error),
      );
      this.#deps.metrics.verified(region, comparison.result);
      regions.push(comparison);
    }
    const has = (result: string): boolean => regions.some((one) => one.result === result);
    return { result: (["different", "unknown"] as const).find(has) ?? "equal", regions };
  }

  /** Replaces the differing entities with the copies of the region that an operator chose. */
  async repairFrom(from: RegionId, confirm: boolean): Promise<RegionRepairResult> {
    const { access, assertCompatible } = this.#deps;
    await assertCompatible(from);
    const { suspects } = await scan(access, from);
    const repaired = await this.settle(from, suspects, () => confirm);
    if (repaired.length > 0) await access.request(from, { kind: "examine", keys: [] });
    return { from, repaired, differences: this.differencesWith(from) };
  }

  /**
   * Examines the suspects and the known differences, repairs the chosen ones and records the rest.
   * @returns the repaired differences
   */
  async settle(
    region: RegionId,
    suspects: readonly string[],
    isChosen: (finding: Finding) => boolean = isProvenWrong,
  ): Promise<readonly RegionDifference[]> {
    const { access, applied, note } = this.#deps;
    const known = this.differencesWith(region);
    const index = applied();
    const keys = [...new Set([...suspects, ...keysOf(known)])];
    const { findings, undecided } = await examine(access, region, keys);
    const found = findings.map(({ key, kind }) => ({ key, kind }));
    const fresh = this.#unknown(region, keysOf(found));
    if (fresh.length > 0) note("region_differs", region, namesOf(fresh));
    const all = [...found, ...known.filter(({ key }) => undecided.includes(key))];
    this.#differences.set(region, all.slice(0, differencesMax));
    const repaired = await this.#repair(region, findings.filter(isChosen), index);
    const remaining = all.filter(({ key }) => !repaired.has(key));
    this.#differences.set(region, remaining.slice(0, differencesMax));
    return found.filter(({ key }) => repaired.has(key));
  }

  async #compare(region: RegionId, isComplete: boolean): Promise<RegionComparison> {
    const { access, assertCompatible } = this.#deps;
    await assertCompatible(region);
    const { suspects, compared, skipped, rest } = await this.#scan(region, isComplete);
    const repaired = [...(await this.settle(region, suspects))];
    const remaining = this.differencesWith(region);
    if (remaining.length + repaired.length > 0) {
      await access.request(region, { kind: "examine", keys: keysOf(remaining) });
      await this.settle(region, []);
      const gone = new Set(this.#unknown(region, keysOf(remaining)));
      repaired.push(...remaining.filter(({ key }) => gone.has(key)));
    }
    const differences = this.differencesWith(region);
    const isCutShort = rest.length > 0 && suspects.length >= differencesMax;
    if (isCutShort && repaired.length > 0) this.runNow();
    const reason = isCutShort
      ? `the comparison stopped after ${suspects.length} differences`
      : null;
    const result = differences.length > 0 || isCutShort ? "different" : "equal";
    return { region, result, reason, compared, skipped, differences, repaired };
  }

  /** A repair reads the whole store, so a round that finds something first looks for the rest. */
  async #scan(region: RegionId, isComplete: boolean): Promise<ScanResult> {
    const { access } = this.#deps;
    if (isComplete) return scan(access, region);
    const part = await scan(access, region, this.#rest.get(region), verifyPages);
    this.#rest.set(region, part.rest.length === 0 ? undefined : part.rest);
    return this.#unknown(region, part.suspects).length === 0 ? part : scan(access, region);
  }

  async #repair(
    region: RegionId,
    findings: readonly Finding[],
    index: LogIndex,
  ): Promise<ReadonlySet<string>> {
    const { access, info, assertCompatible, metrics, note, setAside } = this.#deps;
    const entities = findings.flatMap(({ key, replacement }): EntityText[] =>
      replacement === undefined ? [] : [[key, replacement]],
    );
    if (entities.length === 0 || info().history === undefined) return new Set();
    await assertCompatible(region);
    const rows = await access.local({ kind: "rows", keys: entities.map(([key]) => key) });
    const kept = await setAside.keepRecords(index, rows);
    const result = await access.write({ op: "repair", entities, index });
    const { repaired } = result as { readonly repaired: readonly string[] };
    metrics.repaired(region, repaired.length);
    if (repaired.length > 0) note("region_repaired", region, namesOf(repaired));
    else setAside.withdraw(kept);
    return new Set(repaired);
  }

  #unknown(region: RegionId, keys: readonly string[]): readonly string[] {
    const known = new Set(keysOf(this.differencesWith(region)));
    return keys.filter((key) => !known.has(key));
  }

  #notCompared(region: RegionId, error: Error): RegionComparison {
    const problem = this.#deps.problemWith(region);
    const differences = this.differencesWith(region);
    const isDifferent = differences.length > 0 || (problem && problem.history !== "behind");
    const reason = (problem && diagnosisText(problem)) ?? error.message;
    return {
      region,
      result: isDifferent ? "different" : "unknown",
      reason,
      ...NOTHING,
      differences,
    };
  }
}

/** The only copy of an entity is never removed automatically, even if it is corrupt. */
function isProvenWrong({ kind, replacement }: Finding): boolean {
  return (kind === "corrupt_here" || kind === "missing_here") && replacement !== null;
}

function keysOf(differences: readonly RegionDifference[]): readonly string[] {
  return differences.map(({ key }) => key);
}

const NAMED_MAX = 10;

function namesOf(keys: readonly string[]): string {
  const more = keys.length > NAMED_MAX ? ` and ${keys.length - NAMED_MAX} more` : "";
  return keys.slice(0, NAMED_MAX).join(", ") + more;
}
