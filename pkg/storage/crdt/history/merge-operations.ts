import { invariant } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import {
  type CopiedState,
  type EntityText,
  type MergeOperation,
  type MergePage,
  type StagedMerge,
  type StreamIdentity,
  streamOf,
} from "../../../replication/ports/index.ts";
import type { CommandResult, EncodedChange } from "../apply/command-result.ts";
import type { Session } from "../apply/materialize.ts";
import { decodeEntity } from "../codec/entity-codec.ts";
import type { Region } from "../codec/region-record.ts";
import { ClosedConflicts, type ClosedEntry } from "../conflicts/closed-conflicts.ts";
import { REGION_LIMITS } from "../limits.ts";
import { type Entity, isNodeKey } from "../merge/entity.ts";
import { observe } from "../merge/hlc.ts";
import { joinEntity } from "../merge/join-entity.ts";
import type { RegionRules } from "../merge/rules.ts";
import { covers, includes, join, meet, vectorPairs } from "../merge/version-vector.ts";
import type { RegionStore } from "../store/region-store.ts";
import { type PageWrite, pageText } from "../store/staged-pages.ts";
import { historyOf, withHistory } from "./timelines.ts";

interface MergeContext {
  readonly region: Region;
  readonly wallMs: number;
  readonly rules: RegionRules;
  open(region: Region): Session;
  publishSchema(session: Session): readonly EncodedChange[];
}

const NOTHING_STAGED: StagedMerge = { next: 0, pages: 0, state: null };

/**
 * Executes an operation on the retained changes or a staged merge in memory.
 * @throws ReplicationError if the command is refused
 */
export function runMergeOperation(operation: MergeOperation, context: MergeContext): CommandResult {
  const { op } = operation;
  const { region } = context;
  const staged = historyOf(region).merge ?? NOTHING_STAGED;
  const result = { ...context.open(region), changes: [], value: { op } };
  if (op === "trim") {
    const floor = join(region.floor, meet([region.meta.have, new Map(operation.floor)]));
    return { ...result, region: { ...region, floor } };
  }
  if (op === "merge") {
    if (staged.state === null) checkMergeable(region, staged, operation);
    return merge(result, staged, staged.state ?? operation.state, context);
  }
  if (staged.state !== null) throw conflict("the merge in progress must be completed first");
  if (op === "unstage") {
    const pages = deletions(0, staged.pages);
    return { ...result, pages, region: withHistory(region, { merge: undefined }) };
  }
  return {
    ...result,
    pages: [[staged.pages, { entities: operation.entities, closed: operation.closed }]],
    region: withHistory(region, { merge: { ...staged, pages: staged.pages + 1 } }),
  };
}

/** The new state of each entity that the other region's state would change. */
export function joinedEntities(
  { entities }: Session,
  region: Region,
  texts: readonly EntityText[],
  source: Pick<CopiedState, "have" | "collected">,
): ReadonlyMap<string, Entity | undefined> {
  const contexts = {
    own: { have: region.meta.have, collected: new Map(historyOf(region).collected) },
    other: { have: new Map(source.have), collected: new Map(source.collected) },
  };
  const changed = new Map<string, Entity | undefined>();
  for (const [key, text] of texts) {
    const own = entities.get(key);
    const joined = joinEntity(own, text === null ? undefined : decodeEntity(key, text), contexts);
    if (joined !== own) changed.set(key, joined);
  }
  return changed;
}

function checkMergeable(
  region: Region,
  staged: StagedMerge,
  { state, pages }: Extract<MergeOperation, { readonly op: "merge" }>,
): void {
  const origin = region.settings.self;
  if (pages !== staged.pages) throw conflict(`${staged.pages} of ${pages} pages are staged`);
  if (historyOf(region).recovery?.phase === "copying")
    throw conflict("the copy in progress must be completed first");
  if (!covers(region.meta.have, { origin, seq: new Map(state.have).get(origin) ?? 0 }))
    throw conflict("the source has changes of this region that do not exist here");
}

function merge(
  result: CommandResult,
  staged: StagedMerge,
  state: CopiedState,
  context: MergeContext,
): CommandResult {
  const { region } = context;
  const pages = readPages(result.view, staged);
  const next = staged.next + pages.length;
  const isLast = next === staged.pages;
  if (!isLast && staged.state === null) {
    const recovery = { phase: "copying", from: null } as const;
    return { ...result, region: withHistory(region, { recovery, merge: { ...staged, state } }) };
  }
  // As before received changes: a remote definition of the same name must be a concurrent write.
  const published = context.publishSchema(result);
  const keys = mergePages(result, pages, state, context);
  const merged = { ...region, meta: result.state.meta };
  const updated = isLast
    ? withSource(merged, state, context.wallMs)
    : withHistory(merged, { merge: { ...staged, next } });
  result.state.load(updated.meta);
  return {
    ...result,
    changes: published,
    published,
    keys,
    region: updated,
    pages: deletions(staged.next, next),
    mergedAfter: region.meta.have,
  };
}

/** Whether the staged pages are too many to merge in one log entry. */
export function needsParts(store: RegionStore, region: Region): boolean {
  const staged = historyOf(region).merge ?? NOTHING_STAGED;
  return readPages(store, staged).length < staged.pages;
}

/** The next pages, as many as one log entry may merge. */
function readPages(store: RegionStore, { next, pages }: StagedMerge): readonly MergePage[] {
  const read: MergePage[] = [];
  let entities = 0;
  let chars = 0;
  for (let number = next; number < pages; number += 1) {
    if (entities >= REGION_LIMITS.mergeEntitiesMax || chars >= REGION_LIMITS.mergeCharsMax) break;
    const text = pageText(store, number);
    invariant(text !== undefined, "a staged page is stored");
    const page = JSON.parse(text) as MergePage;
    read.push(page);
    entities += page.entities.length;
    chars += text.length;
  }
  return read;
}

/** @returns the keys of the edges that end at a node of which there was no state */
function mergePages(
  session: Session,
  pages: readonly MergePage[],
  source: CopiedState,
  { region, rules }: MergeContext,
): readonly string[] {
  const { entities, state, view } = session;
  const texts = pages.flatMap((page) => page.entities);
  const joined = joinedEntities(session, region, texts, source);
  for (const [key, entity] of joined) entities.set(key, entity);
  const closed = new ClosedConflicts(REGION_LIMITS.closedConflictsMax, rules);
  closed.load(state.meta.closed);
  closed.addAll(pages.flatMap((page) => page.closed.map((text): ClosedEntry => JSON.parse(text))));
  state.load({ ...state.meta, closed: closed.entries });
  return [...joined.keys()]
    .filter((key) => isNodeKey(key) && entities.was(key) === undefined)
    .flatMap((key) => view.edgeKeysAt(key.slice(2)));
}

/** Advances the region's metadata over the source's changes, none of which it retains. */
function withSource(region: Region, source: CopiedState, wallMs: number): Region {
  const { meta, settings } = region;
  const history = historyOf(region);
  const gained = new Map(
    source.have.filter(([origin, seq]) => !covers(meta.have, { origin, seq })),
  );
  const have = join(meta.have, gained);
  const collected = new Map(source.collected);
  // MR-72: the retained changes may update entities of which the source has no state left.
  const floor = join(region.floor, includes(meta.have, collected) ? gained : have);
  const [ms, counter] = source.clock;
  const { driftMsMax } = settings;
  const { clock } = observe(meta.clock, { ms, counter }, { wallMs, driftMsMax });
  const streams = [...gained].map(([origin, last]): StreamIdentity => {
    const { id, timelines } = streamOf(source.streams, origin);
    return { origin, id, timelines: timelines.filter(([first]) => first <= last) };
  });
  return withHistory(
    { ...region, floor, meta: { ...meta, have, clock } },
    {
      streams: [...history.streams.filter(({ origin }) => !gained.has(origin)), ...streams],
      collected: vectorPairs(join(new Map(history.collected), collected)),
      recovery: history.merge?.state ? null : history.recovery,
      merge: undefined,
    },
  );
}

function deletions(from: number, to: number): readonly PageWrite[] {
  return Array.from({ length: to - from }, (_, at) => [from + at]);
}

function conflict(message: string): ReplicationError {
  return new ReplicationError("CONFLICT", message);
}
