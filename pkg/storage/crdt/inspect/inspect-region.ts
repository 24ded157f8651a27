import { ReplicationError } from "../../../replication/errors.ts";
import {
  type EntityText,
  type KeyRange,
  nameOfKey,
  type RegionQuery,
  type RegionResult,
  type RegionResults,
  summaryPage,
} from "../../../replication/ports/index.ts";
import { contentHash } from "../../canonical.ts";
import type { Session } from "../apply/materialize.ts";
import { parseChange } from "../codec/change-codec.ts";
import { sortedText, writesOf } from "../codec/entity-codec.ts";
import type { Region } from "../codec/region-record.ts";
import type { ConflictChangeBuffer } from "../conflicts/change-buffer.ts";
import { joinedEntities, needsParts } from "../history/merge-operations.ts";
import { forkMarksOf, historyOf } from "../history/timelines.ts";
import { REGION_LIMITS } from "../limits.ts";
import { covers, vectorPairs } from "../merge/version-vector.ts";
import type { RegionFile } from "../store/region-file.ts";
import { examineEntity } from "./examine-entity.ts";
import type { Pins } from "./pins.ts";

type Query<Kind extends RegionQuery["kind"]> = Extract<RegionQuery, { readonly kind: Kind }>;

export interface InspectDeps {
  readonly region: Region;
  readonly session: Session;
  readonly pins: Pins;
  readonly conflictChanges: ConflictChangeBuffer;
  readonly file: RegionFile;
}

const { inspectKeysMax, inspectCharsMax } = REGION_LIMITS;

/** Answers a query between two commands. Its size is bounded, because it delays the next one. */
export function inspectRegion(query: RegionQuery, deps: InspectDeps): RegionResult {
  const { region, session } = deps;
  switch (query.kind) {
    case "summaries":
      return summaries(query, deps);
    case "details": {
      const entities = bounded(query.keys, (key) => examineEntity(session, key));
      return { have: vectorPairs(region.meta.have), entities };
    }
    case "rows":
      return query.keys.map((key) => {
        const record = deps.file.rawRecord(key);
        const versions = session.view.entity(key)?.text ?? null;
        return { key, value: record === null && versions === null ? null : { record, versions } };
      });
    case "holds":
      return holds(query.change, session);
    case "pin":
      return pin(query, deps);
    case "texts":
      return texts(query, deps);
    case "hashes":
      return hashes(query, deps);
    case "sizes":
      return deps.file.store.changeSizes(query.origin, query.after, query.bytesMax);
    case "needs parts":
      return needsParts(session.view, region);
    case "conflict changes":
      return deps.conflictChanges.read(query.after, query.upTo);
    case "unmerged":
      return [...joinedEntities(session, region, query.entities, query).keys()];
    case "closed":
      return closed(query, deps);
  }
}

function summaries(
  { range, unless, keysMax }: Query<"summaries">,
  { region, session, file }: InspectDeps,
): RegionResults["summaries"] {
  const { upTo, items } = page(range, file, (key) => examineEntity(session, key), keysMax);
  return { have: vectorPairs(region.meta.have), upTo, ...summaryPage(items, unless) };
}

/** Each entity that a change wrote holds its version, or one that the change had not seen. */
function holds(encoded: string, session: Session): boolean {
  const change = parseChange(JSON.parse(encoded));
  return change.entities.slice(0, inspectKeysMax).every(({ key, existence, keepsExistence }) => {
    // Such a write may leave no version.
    if (keepsExistence) return true;
    const { text, isIntact } = examineEntity(session, key);
    if (!isIntact) return true;
    if (text === null) return !existence;
    const writes = writesOf(text);
    const same = writes.find(([origin, seq]) => origin === change.origin && seq === change.seq);
    if (same !== undefined) return same[2] === change.ms && same[3] === change.counter;
    return writes.some(([origin, seq]) => !covers(change.seen, { origin, seq }));
  });
}

function pin(query: Query<"pin">, { region, pins }: InspectDeps): RegionResults["pin"] {
  const { have, clock, closed: conflicts } = region.meta;
  const { streams, collected, recovery, resolved } = historyOf(region);
  if (recovery?.phase === "copying")
    throw new ReplicationError("CONFLICT", "the source is itself copying another region");
  pins.add(query.region, query.pin, conflicts);
  const marks = [...resolved, ...forkMarksOf(region).values()].slice(-REGION_LIMITS.othersMax);
  return { have: vectorPairs(have), clock: [clock.ms, clock.counter], streams, collected, marks };
}

function texts(
  query: Query<"texts">,
  { region, session, pins, file }: InspectDeps,
): RegionResults["texts"] {
  const preserved = query.pin === null ? undefined : pins.get(query.pin).preserved;
  const { upTo, items } = page(query.range, file, (key) => {
    const text = preserved?.get(key);
    return text === undefined ? examineEntity(session, key) : { key, text, isIntact: true };
  });
  const corrupt = items.find(({ isIntact }) => !isIntact);
  if (corrupt !== undefined) {
    const cause = `${nameOfKey(corrupt.key)} is corrupt in region "${region.settings.self}"`;
    throw new ReplicationError("CONFLICT", cause);
  }
  return { upTo, entities: items.map(({ key, text }): EntityText => [key, text]) };
}

function hashes(query: Query<"hashes">, deps: InspectDeps): RegionResults["hashes"] {
  const have = new Map(query.have);
  const { upTo, entities } = texts({ ...query, kind: "texts" }, deps);
  const hashed = entities.flatMap(([key, text]) => {
    if (text === null) return [];
    const isCovered = writesOf(text).every(([origin, seq]) => covers(have, { origin, seq }));
    return { key, text, isCovered, hash: contentHash(`${key}\0${sortedText(text)}`) };
  });
  return { upTo, entities: hashed };
}

function closed(query: Query<"closed">, { pins }: InspectDeps): RegionResults["closed"] {
  const pinned = pins.get(query.pin);
  const rest = pinned.closed.slice(query.offset);
  if (rest.length === 0) pins.release(pinned);
  return bounded(rest, (entry) => ({ text: JSON.stringify(entry) })).map(({ text }) => text);
}

interface Sized {
  readonly text: string | null;
}

function page<Item extends Sized>(
  range: KeyRange,
  { store }: RegionFile,
  read: (key: string) => Item,
  keysMax: number = inspectKeysMax,
): { readonly upTo: string; readonly items: readonly Item[] } {
  const keys = store.entityKeys(range, keysMax + 1);
  const items = bounded(keys.slice(0, keysMax), read);
  const upTo = items.length === keys.length ? range.upTo : (keys[items.length - 1] as string);
  return { upTo, items };
}

/** Reads a prefix of the sources within the limits of a query, and at least the first. */
function bounded<Source, Item extends Sized>(
  sources: readonly Source[],
  read: (source: Source) => Item,
): readonly Item[] {
  const items: Item[] = [];
  let chars = 0;
  for (const source of sources.slice(0, inspectKeysMax)) {
    const item = read(source);
    chars += item.text?.length ?? 0;
    if (chars > inspectCharsMax && items.length > 0) break;
    items.push(item);
  }
  return items;
}
