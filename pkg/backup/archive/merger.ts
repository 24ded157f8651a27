import type { AcknowledgedEntry } from "../../replication/outcomes/outcome-files.ts";
import type { Catalog, Segment, Timeline } from "../catalog.ts";
import { commandOf, packEntries, segmentMetadata } from "../entry-codec.ts";
import { BackupError } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { segmentName } from "../names.ts";
import type { Repository, SegmentContent } from "../repository.ts";
import { type MergeTask, planMerges } from "./merge-plan.ts";

type Part = SegmentContent & { readonly segment: Segment };

/**
 * BK-14: replaces runs of small segments by ordinary segments with a wider range. A merge only adds
 * an object. Its parts are deleted once a later listing shows it and it has been read back.
 */
export class Merger {
  /** The names of the segments that failed their checks. */
  readonly corrupt = new Set<string>();
  readonly #repository: Repository;
  readonly #isCancelled: () => boolean;
  /** Segments that are corrupt or too large in memory, and timelines with another key. */
  readonly #excluded = new Set<string>();

  constructor(repository: Repository, isCancelled: () => boolean) {
    this.#repository = repository;
    this.#isCancelled = isCancelled;
  }

  plan(catalog: Catalog): MergeTask[] {
    return planMerges(catalog, this.#excluded).filter(
      (task) => task.kind === "merge" || !this.corrupt.has(task.cover.name),
    );
  }

  async execute(task: MergeTask): Promise<void> {
    if (task.kind === "merge") return this.#merge(task);
    if ((await this.#read(task.timeline, task.cover)) === undefined) return;
    for (const batch of this.#batchesOf(task.parts))
      await Promise.all(batch.map(({ name }) => this.#repository.store.delete(name)));
  }

  *#batchesOf(segments: readonly Segment[]): Generator<readonly Segment[]> {
    const { concurrency } = this.#repository.store;
    for (let at = 0; at < segments.length && !this.#isCancelled(); at += concurrency)
      yield segments.slice(at, at + concurrency);
  }

  async #merge({ timeline, parts }: MergeTask): Promise<void> {
    let held: Part[] = [];
    let bytes = 0;
    for (const batch of this.#batchesOf(parts)) {
      for (const part of await Promise.all(batch.map((one) => this.#read(timeline, one)))) {
        if (part === undefined) return;
        held.push(part);
        for (const { payload } of part.entries) bytes += payload.length;
        // The plan knows only compressed sizes.
        if (bytes < BACKUP_LIMITS.segmentBytes) continue;
        this.#excluded.add(await this.#write(timeline, held));
        held = [];
        bytes = 0;
      }
    }
    if (held.length > 1 && !this.#isCancelled()) await this.#write(timeline, held);
  }

  /** @returns the name of the segment that has all entries of the parts */
  async #write(timeline: Timeline, parts: readonly Part[]): Promise<string> {
    const { segment: last, digest } = parts.at(-1) as Part;
    if (parts.length === 1) return last.name;
    const { first } = (parts[0] as Part).segment;
    const entries: AcknowledgedEntry[] = [];
    for (const part of parts)
      for (const entry of part.entries) entries[entry.index - first] = entry;
    const commands = entries.filter((entry) => commandOf(entry) !== undefined).length;
    const name = segmentName(timeline, { ...last, first, commands });
    const metadata = segmentMetadata(
      digest,
      entries.map(({ outcome }) => outcome),
    );
    await this.#repository.write(name, { metadata, body: [packEntries(entries)] });
    return name;
  }

  /** A missing segment is no error: the previous leader may have merged it. */
  async #read(timeline: Timeline, segment: Segment): Promise<Part | undefined> {
    try {
      return { ...(await this.#repository.readSegment(segment)), segment };
    } catch (error) {
      if (!(error instanceof BackupError) || error.code === "BACKUP_UNAVAILABLE") throw error;
      if (error.code === "BACKUP_KEY") this.#excluded.add(timeline.id);
      if (error.code === "BACKUP_CORRUPT") {
        this.#excluded.add(segment.name);
        this.corrupt.add(segment.name);
      }
      return undefined;
    }
  }
}
