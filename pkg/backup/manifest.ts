/**
 * The manifest spares a new leader one request for each identity, and most of a long listing. It is
 * a cache: restores, merges and retention never use its summary, and a listing replaces a lost one.
 */

import type { Catalog, Segment, Timeline } from "./catalog.ts";
import { unlessUnreadable } from "./errors.ts";
import { decodeIdentity, encodeIdentity, type Identity } from "./identity.ts";
import { BACKUP_LIMITS } from "./limits.ts";
import { identityName, MANIFEST_NAME, segmentName, timelineDirectory } from "./names.ts";
import type { StoredObject } from "./object-store.ts";
import type { Repository } from "./repository.ts";

export type ManifestHeader = {
  /** The directory of its writer's timeline. */
  readonly directory: string;
  /** The id of the writer's own timeline in the history of its log. */
  readonly writer: string | null;
  /** The last head marker and the last other object of the directory that the summary covers. */
  readonly cursor: { readonly head: string; readonly log: string } | null;
};

export interface Manifest extends ManifestHeader {
  readonly identities: ReadonlyMap<string, Identity>;
  /** A listing in which one name stands for each run of older segments. Empty without a cursor. */
  readonly summary: readonly StoredObject[];
}

/** @param isSummarized - false for a backup that is small enough to be listed */
export function buildManifest(catalog: Catalog, own: Timeline, isSummarized: boolean): Manifest {
  const identities = new Map<string, Identity>();
  for (const { id, identity } of catalog.timelines) if (identity) identities.set(id, identity);
  const head = own.heads.at(-1)?.name ?? "";
  const log = own.segments.at(-1)?.name ?? identityName(own);
  return {
    directory: timelineDirectory(own),
    writer: own.identity?.history.timelines.at(-1)?.id ?? null,
    cursor: isSummarized ? { head, log } : null,
    identities,
    summary: isSummarized ? summarize(catalog) : [],
  };
}

function summarize({ timelines, histories, identityNames }: Catalog): StoredObject[] {
  // The next leader continues from one of these, and reads it.
  const recent = new Set(histories[0]?.segments.slice(-BACKUP_LIMITS.unmergedSegments));
  const objects = timelines.flatMap((timeline) => [
    ...timeline.heads.slice(-1),
    ...timeline.snapshots,
    ...runsOf(timeline, recent),
  ]);
  return [
    ...objects.map(({ name, sizeBytes }) => ({ name, sizeBytes })),
    ...[...identityNames.values()].map((name) => ({ name, sizeBytes: 0 })),
  ];
}

function runsOf(timeline: Timeline, recent: ReadonlySet<Segment>): StoredObject[] {
  const { segments, snapshots } = timeline;
  const proof = segments.findLast(({ commands }) => commands > 0);
  const runs: Segment[] = [];
  let open: Segment | undefined;
  for (const segment of segments) {
    const { first, index, term } = segment;
    const isKept =
      segment === proof ||
      recent.has(segment) ||
      snapshots.some((one) => one.index >= first && one.index <= index);
    if (!isKept && open?.term === term && first <= open.index + 1) {
      runs[runs.length - 1] = {
        ...(index > open.index ? segment : open),
        first: open.first,
        commands: open.commands + segment.commands,
        sizeBytes: open.sizeBytes + segment.sizeBytes,
      };
    } else runs.push(segment);
    open = isKept ? undefined : runs.at(-1);
  }
  return runs.map((run) => ({ name: segmentName(timeline, run), sizeBytes: run.sizeBytes }));
}

export function writeManifest(repository: Repository, manifest: Manifest): Promise<void> {
  const { identities, summary, directory, writer, cursor } = manifest;
  const body = JSON.stringify({
    identities: [...identities].map(([id, identity]) => [id, encodeIdentity(identity)]),
    summary: summary.map(({ name, sizeBytes }) => [name, sizeBytes]),
  });
  return repository.writePlain(MANIFEST_NAME, { directory, writer, cursor }, [Buffer.from(body)]);
}

/** @returns undefined if it is missing or corrupt */
export async function readManifest(repository: Repository): Promise<Manifest | undefined> {
  const found = await unlessUnreadable(repository.withoutKey().read(MANIFEST_NAME));
  if (found === undefined) return undefined;
  const body = JSON.parse(found.bytes.toString("utf8"));
  const identities = new Map<string, Identity>();
  for (const [id, encoded] of body.identities) {
    const identity = decodeIdentity(encoded);
    if (identity !== undefined) identities.set(id, identity);
  }
  const summary = body.summary.map(([name, sizeBytes]: [string, number]) => ({ name, sizeBytes }));
  return { ...(found.metadata as ManifestHeader), identities, summary };
}

/** A bound after which a listing includes the name itself. */
const justBefore = (name: string): string => name.slice(0, -1);

/** The newest head markers of the manifest's timeline. */
export function listHeads(
  { store }: Repository,
  { directory, cursor }: ManifestHeader,
): Promise<StoredObject[]> {
  return store.list({ prefix: `${directory}/head-`, after: justBefore(cursor?.head ?? "") });
}

export interface RecentCatalog {
  readonly catalog: Catalog;
  /** Whether its older part comes from a summary, and so may name objects that do not exist. */
  readonly isSummarized: boolean;
}

/**
 * BK-15: lists only the objects that are newer than the manifest, or all if it does not fit them.
 * @param from - a name from which to list in any case
 */
export async function recentCatalog(
  repository: Repository,
  manifest: Manifest | undefined,
  from?: string,
): Promise<RecentCatalog> {
  if (manifest?.cursor) {
    const { log } = manifest.cursor;
    const after = justBefore(from !== undefined && from < log ? from : log);
    const heads = await listHeads(repository, manifest);
    const newer = await repository.store.list({ after });
    if (newer.some(({ name }) => name === log)) {
      const older = [...manifest.summary, ...heads].filter(({ name }) => name <= after);
      const catalog = await repository.catalogOf([...older, ...newer], manifest.identities);
      return { catalog, isSummarized: true };
    }
  }
  return { catalog: await repository.catalog(manifest?.identities), isSummarized: false };
}
