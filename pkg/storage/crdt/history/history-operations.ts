import type { RegionId } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { EntityText, HistoryOperation } from "../../../replication/ports/index.ts";
import type { CommandResult } from "../apply/command-result.ts";
import type { Session } from "../apply/materialize.ts";
import { decodeEntity, writesOf } from "../codec/entity-codec.ts";
import type { Region } from "../codec/region-record.ts";
import type { ClosedEntry } from "../conflicts/closed-conflicts.ts";
import { isNodeKey } from "../merge/entity.ts";
import { covers, type VersionVector } from "../merge/version-vector.ts";
import { isValidEntityRow, type RegionStore } from "../store/region-store.ts";
import { beginTimeline, historyOf, withHistory, withoutForkMarks } from "./timelines.ts";

type Step<Op extends HistoryOperation["op"]> = Extract<HistoryOperation, { readonly op: Op }>;

/**
 * Executes an operation on the region's timelines or recovery in memory.
 * @throws ReplicationError if the command is refused
 */
export function runHistoryOperation(
  operation: Exclude<HistoryOperation, Step<"repair">>,
  context: { readonly region: Region; open(region: Region): Session },
): CommandResult {
  const { op } = operation;
  const before = context.region;
  const resultOf = (region: Region): CommandResult => {
    return { ...context.open(region), changes: [], region, value: { op } };
  };
  if (op === "begin") return resultOf(beginTimeline(before, operation.nonce));
  if (historyOf(before).merge?.state)
    throw new ReplicationError("CONFLICT", "the merge in progress must be completed first");
  if (op === "recovery") return resultOf(withRecovery(before, operation));
  if (!isCopying(before)) throw new ReplicationError("CONFLICT", "no copy is in progress");
  if (op === "copied") return { ...resultOf(atSource(before, operation)), dropsChanges: true };
  const added = operation.closed.map((text) => JSON.parse(text) as ClosedEntry);
  const closed = [...before.meta.closed, ...added];
  const result = resultOf({ ...before, meta: { ...before.meta, closed } });
  return { ...result, keys: overwriteEntities(result, operation.entities) };
}

/** @returns the keys of the edges whose visibility may have changed with an endpoint */
export function overwriteEntities(
  { entities, view }: Session,
  texts: readonly EntityText[],
): readonly string[] {
  for (const [key, text] of texts)
    entities.set(key, text === null ? undefined : decodeEntity(key, text));
  return texts.flatMap(([key]) => (isNodeKey(key) ? view.edgeKeysAt(key.slice(2)) : []));
}

/**
 * The entities that a repair may overwrite: no change has reached the local copy since it was
 * compared, and the other region's copy holds no change that is still to arrive.
 */
export function repairableEntities(
  { entities, index }: Step<"repair">,
  { meta }: Region,
  store: RegionStore,
): readonly EntityText[] {
  return entities.filter(([key, text]) => {
    const row = store.entity(key);
    if (row !== undefined && isValidEntityRow(row) && row.version > index) return false;
    return (
      text === null || writesOf(text).every(([origin, seq]) => covers(meta.have, { origin, seq }))
    );
  });
}

function isCopying(region: Region): boolean {
  return historyOf(region).recovery?.phase === "copying";
}

function withRecovery(region: Region, { recovery, unmark }: Step<"recovery">): Region {
  const beginsCopy = recovery?.phase === "copying";
  if (isCopying(region) && !beginsCopy)
    throw new ReplicationError("CONFLICT", "the copy in progress must be completed first");
  const { meta } = region;
  const known = unmark ? withoutForkMarks(region) : meta.known;
  const closed = beginsCopy ? [] : meta.closed;
  return withHistory({ ...region, meta: { ...meta, known, closed } }, { recovery });
}

function atSource(region: Region, { from, state, nonce }: Step<"copied">): Region {
  const have: VersionVector = new Map(state.have);
  const known = new Map<RegionId, VersionVector>(
    region.settings.others.map((other) => [other, other === from ? have : new Map()]),
  );
  const [ms, counter] = state.clock;
  const own = region.meta.clock;
  const clock = (ms - own.ms || counter - own.counter) > 0 ? { ms, counter } : own;
  const streams = state.streams.map(({ origin, id, timelines }) => {
    const last = have.get(origin) ?? 0;
    return { origin, id, timelines: timelines.filter(([first]) => first <= last) };
  });
  const recovery = { phase: "behind", from: null } as const;
  const { merge } = historyOf(region);
  const history = { streams, collected: state.collected, recovery, resolved: state.marks, merge };
  const meta = { ...region.meta, have, known, clock };
  return beginTimeline({ ...region, meta, floor: have, history }, nonce);
}
