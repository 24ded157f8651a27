import type { Logger } from "../../runtime/index.ts";
import {
  type Catalog,
  type History,
  historyOf,
  segmentsBetween,
  type Timeline,
} from "../catalog.ts";
import { describeFailure } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import {
  buildManifest,
  type Manifest,
  type RecentCatalog,
  recentCatalog,
  writeManifest,
} from "../manifest.ts";
import { firstIndexPrefix } from "../names.ts";
import type { StoredObject } from "../object-store.ts";
import { latestWriter } from "../ownership/succession.ts";
import { gapWarnings, keyWarnings } from "../warnings.ts";
import type { LeftBehindReport } from "./left-behind-report.ts";
import type { MergeTask } from "./merge-plan.ts";
import { Merger } from "./merger.ts";
import { surplusSnapshots } from "./restart-snapshots.ts";
import { expiredObjects, type RetentionPolicy } from "./retention.ts";
import type { TimelineDeps, TimelineWriter } from "./timeline-writer.ts";

export interface HousekeeperDeps extends TimelineDeps {
  readonly schedule: TimelineDeps["schedule"] &
    RetentionPolicy & { readonly snapshotIntervalMs: number };
  readonly logger: Logger;
  readonly leftBehind: LeftBehindReport;
}

interface Assignment {
  readonly writer: TimelineWriter;
  /** The manifest with which the writer was admitted. */
  readonly manifest: Manifest | undefined;
  readonly isCancelled: () => boolean;
  /** Called if a listing shows a later writer. */
  readonly onOtherWriter: () => void;
}

const INCOMPLETE_UPLOAD_MS = 86_400_000;
const PAGE_OBJECTS = 1_000;

/**
 * The background work of one timeline's writer. An audit lists the backup, checks that it can be
 * restored, and plans the retention and the merges that the following steps execute.
 */
export class Housekeeper {
  /** Set from a failed step until an audit and all of its tasks have succeeded. */
  error: string | null = null;
  warnings: readonly string[] = [];
  readonly #deps: HousekeeperDeps;
  readonly #assignment: Assignment;
  readonly #merger: Merger;
  #tasks: MergeTask[] = [];
  #manifest: Manifest | undefined;
  #hasWrittenManifest = false;
  /** The newest snapshot, as the last audit found it. */
  #snapshot: StoredObject | undefined;
  /** The writer's upload counts, and the monotonic times, at which work is due. */
  #manifestAtUploads = 0;
  #auditAtUploads = 0;
  #auditAtMs = Number.NEGATIVE_INFINITY;
  #pruneAtMs = Number.NEGATIVE_INFINITY;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #retryMs: number = BACKUP_LIMITS.retryMsMax;

  constructor(deps: HousekeeperDeps, assignment: Assignment) {
    this.#deps = deps;
    this.#assignment = assignment;
    this.#manifest = assignment.manifest;
    this.#merger = new Merger(deps.repository, assignment.isCancelled);
  }

  onSnapshot(): void {
    this.#pruneAtMs = Number.NEGATIVE_INFINITY;
    this.#auditNext();
  }

  #auditNext(): void {
    this.#tasks = [];
    this.#auditAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Does the next piece of work, if one is due. Never rejects. */
  async step(): Promise<void> {
    const { clock, repository } = this.#deps;
    const { uploads } = this.#assignment.writer;
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#retryAtMs) return;
    try {
      if (this.#manifest?.cursor && uploads >= this.#manifestAtUploads)
        await this.#updateManifest(await recentCatalog(repository, this.#manifest));
      const task = this.#tasks.shift();
      if (task !== undefined) await this.#execute(task);
      else if (beganMs >= this.#auditAtMs || uploads >= this.#auditAtUploads) await this.#audit();
      if (this.#tasks.length === 0) this.error = null;
    } catch (error) {
      if (this.#assignment.isCancelled()) return;
      this.error = `retention or merging: ${describeFailure(error)}`;
      this.#retryAtMs = clock.monotonicMs() + this.#retryMs;
      this.#auditNext();
    }
  }

  async #execute(task: MergeTask): Promise<void> {
    const known = this.#merger.corrupt.size;
    await this.#merger.execute(task);
    if (this.#merger.corrupt.size > known) this.#auditNext();
  }

  async #audit(): Promise<void> {
    const { repository, schedule, clock } = this.#deps;
    const { writer, onOtherWriter } = this.#assignment;
    const { snapshot, archived } = writer;
    const beganMs = clock.monotonicMs();
    const listing = await this.#list();
    const { catalog } = listing;
    const { auditMs, auditUploads, retryMsMax, backoffFactor } = BACKUP_LIMITS;
    this.#retryMs = Math.max(retryMsMax, backoffFactor * (clock.monotonicMs() - beganMs));
    const defect = this.#defectOf(catalog, snapshot.index, archived.index);
    if (defect !== undefined) return writer.abandon(defect);
    // The cost of the audits does not grow with the backup.
    const objects = countObjects(catalog);
    const pauseMs = auditMs * Math.max(1, objects / PAGE_OBJECTS);
    this.#auditAtMs = clock.monotonicMs() + Math.min(pauseMs, schedule.snapshotIntervalMs);
    this.#auditAtUploads = writer.uploads + Math.max(auditUploads, objects / 4);
    if (this.#currentTimeline(catalog) === undefined) return onOtherWriter();
    await this.#updateManifest(listing);
    this.#deps.leftBehind.update(catalog);
    this.#warn([
      ...gapWarnings(catalog),
      ...this.#corruptIn(catalog.histories[0]?.segments ?? []),
      ...(await keyWarnings(catalog, repository)),
    ]);
    if (schedule.appendOnly) return;
    if (clock.monotonicMs() >= this.#pruneAtMs && (await this.#prune(catalog))) this.#auditNext();
    else this.#tasks = this.#merger.plan(catalog);
    const merged = this.#tasks.reduce((sum, { parts }) => sum + parts.length, 0);
    // A backlog of unmerged segments must not set the pace of its own removal.
    if (merged > objects / 2) this.#auditAtMs = Math.min(this.#auditAtMs, beganMs + auditMs);
  }

  /** An append-only backup grows without bound, so it is listed from its last snapshot on. */
  async #list(): Promise<RecentCatalog> {
    const { repository, schedule } = this.#deps;
    const manifest = this.#manifest;
    if (!schedule.appendOnly || !manifest?.cursor)
      return { catalog: await repository.catalog(), isSummarized: false };
    const { histories } = await repository.catalogOf(manifest.summary, manifest.identities);
    const { snapshot } = this.#assignment.writer;
    const first = histories[0]?.segments.find(({ index }) => index > snapshot.index);
    return recentCatalog(repository, manifest, first && firstIndexPrefix(first.name));
  }

  /** BK-16: why the writer's last position cannot be restored, if it cannot. */
  #defectOf({ timelines }: Catalog, from: number, upTo: number): string | undefined {
    const byId = new Map(timelines.map((timeline) => [timeline.id, timeline]));
    const own = byId.get(this.#assignment.writer.name.id);
    const history = own && historyOf(own, byId);
    const snapshot = history?.snapshots.findLast(({ index }) => index === from);
    if (history === undefined || snapshot === undefined) return "its snapshot has been deleted";
    if (snapshot.name === this.#snapshot?.name && snapshot.sizeBytes !== this.#snapshot.sizeBytes)
      return `the size of ${snapshot.name} has changed`;
    this.#snapshot = snapshot;
    const log = segmentsBetween(history, from, upTo);
    if ("gap" in log) return `the entries ${log.gap.join(" to ")} have been deleted`;
    return this.#corruptIn(log.segments)[0];
  }

  #corruptIn(objects: readonly StoredObject[]): string[] {
    const found = objects.find(({ name }) => this.#merger.corrupt.has(name));
    return found === undefined ? [] : [`the backup object ${found.name} is corrupt`];
  }

  /** The writer's timeline, unless another has succeeded it. */
  #currentTimeline(catalog: Catalog): Timeline | undefined {
    const { id } = this.#assignment.writer.name;
    const latest = latestWriter(catalog);
    return catalog.histories[0]?.id === id && latest?.id === id ? latest : undefined;
  }

  async #updateManifest({ catalog, isSummarized }: RecentCatalog): Promise<void> {
    const { manifestUploads, listedObjectsMax } = BACKUP_LIMITS;
    const own = this.#currentTimeline(catalog);
    const isLarge = isSummarized || countObjects(catalog) > listedObjectsMax;
    if (own !== undefined && (isLarge || this.#manifest?.cursor || !this.#hasWrittenManifest)) {
      const manifest = buildManifest(catalog, own, isLarge);
      await writeManifest(this.#deps.repository, manifest);
      this.#manifest = manifest;
      this.#hasWrittenManifest = true;
    }
    this.#manifestAtUploads = this.#assignment.writer.uploads + manifestUploads;
  }

  #warn(warnings: readonly string[]): void {
    for (const warning of warnings.filter((one) => !this.warnings.includes(one)))
      this.#deps.logger.log("warn", "backup_warning", `The backup is at risk: ${warning}`);
    this.warnings = warnings;
  }

  /** @returns whether the catalog is out of date */
  async #prune(catalog: Catalog): Promise<boolean> {
    const { repository, schedule, clock } = this.#deps;
    const expired = expiredObjects(catalog, schedule, clock.wallMs());
    const current = catalog.histories[0] as History;
    const snapshots = current.snapshots.filter(({ name }) => !expired.includes(name));
    expired.push(...(await surplusSnapshots({ ...current, snapshots }, schedule, repository)));
    for (const name of expired) {
      if (this.#assignment.isCancelled()) return true;
      await repository.store.delete(name);
    }
    await repository.store.removeIncomplete(clock.wallMs() - INCOMPLETE_UPLOAD_MS);
    this.#pruneAtMs = clock.monotonicMs() + schedule.snapshotIntervalMs;
    return expired.length > 0;
  }
}

function countObjects({ timelines }: Catalog): number {
  let count = 0;
  for (const { heads, snapshots, segments } of timelines)
    count += 1 + heads.length + snapshots.length + segments.length;
  return count;
}
