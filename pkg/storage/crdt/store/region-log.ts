import type { RegionId } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type {
  ChangeLimits,
  RegionInfo,
  RegionLog,
  RegionQuery,
  RegionResult,
  RetainedChanges,
} from "../../../replication/ports/index.ts";
import { isFeatureEnabled } from "../../apply/format-level.ts";
import type { Connection, Statement } from "../../sqlite/connection.ts";
import type { RegionalRules } from "../apply/regional-rules.ts";
import { forkMarksOf, historyOf, withoutForkMarks } from "../history/timelines.ts";
import type { ChangeRun } from "./region-store.ts";

/**
 * Reads the changes retained for cross-region replication. It uses the write connection, and
 * includes applied changes that SQLite has not committed yet.
 */
export class WriterRegionLog implements RegionLog {
  readonly resolves: boolean;
  readonly #rules: RegionalRules;
  readonly #rows: Statement;

  constructor(connection: Connection, rules: RegionalRules, resolves: boolean) {
    this.#rules = rules;
    this.resolves = resolves;
    this.#rows = connection.prepare(
      `SELECT first_seq AS "firstSeq", texts FROM region_changes
       WHERE origin = ? AND last_seq > ? ORDER BY last_seq`,
    );
  }

  facts(): RegionInfo | undefined {
    const { region } = this.#rules;
    if (region === undefined) return undefined;
    const { settings, meta, floor, promotion } = region;
    const { have, lost } = meta;
    const marks = forkMarksOf(region);
    const forks = marks.size === 0 ? undefined : marks;
    const known = forks === undefined ? meta.known : withoutForkMarks(region);
    const hasHistory = isFeatureEnabled("historyIdentity", this.#rules.level);
    const history = hasHistory ? historyOf(region) : undefined;
    const clockMs = meta.clock.ms;
    const info = {
      ...settings,
      have,
      known,
      lost,
      floor,
      promotion,
      clockMs,
      history,
      forks,
      canMerge: isFeatureEnabled("stateMerge", this.#rules.level) || undefined,
      conflictBuffer: this.#rules.conflictChanges.extent,
      base: region.base?.origin,
    };
    return this.#rules.hasUnpublishedSchema ? { ...info, hasUnpublishedSchema: true } : info;
  }

  inspect(query: RegionQuery): RegionResult {
    return this.#rules.inspect(query);
  }

  changes(origin: RegionId, after: number, limits: ChangeLimits): RetainedChanges {
    if (after < (this.#rules.region?.floor.get(origin) ?? 0))
      throw compactedError(origin, after + 1);
    const page = new Page(origin, after, limits);
    for (const run of this.#runs(origin, after)) if (!page.add(run)) break;
    return { firstSeq: after + 1, texts: page.texts };
  }

  /** Yields a region's stored changes, then the buffered ones. */
  *#runs(origin: RegionId, after: number): Iterable<Omit<ChangeRun, "origin">> {
    const pending = this.#rules.pendingChanges(origin);
    if (pending === undefined || after + 1 < pending.firstSeq) {
      const rows = this.#rows.iterate(origin, after) as IterableIterator<{
        readonly firstSeq: number;
        readonly texts: string;
      }>;
      for (const { firstSeq, texts } of rows) yield { firstSeq, texts: texts.split("\n") };
    }
    if (pending !== undefined) yield pending;
  }
}

/** Collects consecutive changes up to the count and size limits. */
class Page {
  readonly texts: string[] = [];
  readonly #origin: RegionId;
  readonly #limits: ChangeLimits;
  #next: number;
  #chars = 0;

  constructor(origin: RegionId, after: number, limits: ChangeLimits) {
    this.#origin = origin;
    this.#limits = limits;
    this.#next = after + 1;
  }

  /** @returns false once the page is full */
  add({ firstSeq, texts }: Omit<ChangeRun, "origin">): boolean {
    if (firstSeq > this.#next) throw compactedError(this.#origin, this.#next);
    const { countMax, charsMax } = this.#limits;
    for (let at = this.#next - firstSeq; at < texts.length; at += 1) {
      const text = texts[at] as string;
      const isFull = this.texts.length >= countMax || this.#chars + text.length > charsMax;
      if (isFull && this.texts.length > 0) return false;
      this.texts.push(text);
      this.#chars += text.length;
      this.#next += 1;
    }
    return true;
  }
}

function compactedError(origin: string, seq: number): ReplicationError {
  return new ReplicationError(
    "COMPACTED",
    `change ${seq} of region "${origin}" is no longer retained`,
    { hint: "seed the region that needs it from a snapshot" },
  );
}
