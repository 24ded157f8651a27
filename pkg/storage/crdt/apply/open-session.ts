import { StateMachineError } from "../../../replication/ports/index.ts";
import { decodeRegion, REGION_NOTE, type Region } from "../codec/region-record.ts";
import type { RegionSettings } from "../codec/region-settings.ts";
import { type ClosedEntry, compareClosed } from "../conflicts/closed-conflicts.ts";
import type { Resolver, Strategy } from "../conflicts/conflict-resolver.ts";
import { REGION_LIMITS } from "../limits.ts";
import { RegionState } from "../merge/region-state.ts";
import type { RegionRules } from "../merge/rules.ts";
import type { RegionStore, TextRecord } from "../store/region-store.ts";
import { EntityWriteSet, type GcRange } from "./entity-write-set.ts";
import type { Session } from "./materialize.ts";

export interface RegionalOptions {
  readonly rules: RegionRules;
  /** Required if the conflict strategy is `resolver`. */
  readonly resolver: Resolver | undefined;
}

/** Loads the region's CRDT state from its store, for the duration of one command or one read. */
export function openSession(
  store: RegionStore,
  region: Region,
  { rules, resolver }: RegionalOptions,
  slice?: GcRange,
): Session {
  const entities = new EntityWriteSet(store, region.base, slice);
  const { self, others, driftMsMax } = region.settings;
  const strategy = strategyOf(region.settings, resolver);
  const { closedConflictsMax } = REGION_LIMITS;
  const options = { self, others, strategy, driftMsMax, closedConflictsMax };
  const state = new RegionState(options, entities, rules);
  state.load(region.meta);
  return { state, entities, view: store };
}

/** @throws StateMachineError `STORAGE_FAILED` if the strategy needs a missing resolver */
export function strategyOf({ strategy }: RegionSettings, resolver: Resolver | undefined): Strategy {
  if (strategy !== "resolver") return strategy;
  if (resolver !== undefined) return { resolve: resolver };
  throw new StateMachineError(
    "STORAGE_FAILED",
    "the region uses a custom conflict resolver, but none was given: open the storage with it",
  );
}

/** @returns undefined before the region is bootstrapped */
export function regionOfNotes(
  notes: ReadonlyMap<string, TextRecord>,
  rules: RegionRules,
): Region | undefined {
  const note = notes.get(REGION_NOTE);
  if (note === undefined) return undefined;
  const closed = [...notes.values()]
    .filter(({ id }) => id !== REGION_NOTE)
    .map(({ text }) => JSON.parse(text) as ClosedEntry)
    .sort((a, b) => compareClosed(a, b, rules));
  return decodeRegion(note.text, closed);
}
