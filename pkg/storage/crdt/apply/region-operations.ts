import type { JsonValue, RegionId } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { isFeatureEnabled } from "../../apply/format-level.ts";
import type { Counts } from "../../apply/state-engine.ts";
import type { RegionOperation } from "../codec/region-commands.ts";
import type { Region } from "../codec/region-record.ts";
import type { RegionSettings } from "../codec/region-settings.ts";
import { runHistoryOperation } from "../history/history-operations.ts";
import { runMergeOperation } from "../history/merge-operations.ts";
import { followTimelines, withHistory } from "../history/timelines.ts";
import { REGION_LIMITS } from "../limits.ts";
import type { Change } from "../merge/change.ts";
import { CLOCK_START } from "../merge/hlc.ts";
import type { RegionState } from "../merge/region-state.ts";
import type { RegionRules } from "../merge/rules.ts";
import { stableVector } from "../merge/tombstone-gc.ts";
import { includes, join, type VersionVector, vectorPairs } from "../merge/version-vector.ts";
import type { BaseWrite } from "./base-write.ts";
import type { CommandResult, EncodedChange } from "./command-result.ts";
import type { GcRange } from "./entity-write-set.ts";
import type { Session } from "./materialize.ts";
import { resolve } from "./resolve-operation.ts";

type Step<Op extends RegionOperation["op"]> = Extract<RegionOperation, { readonly op: Op }>;

export interface OperationContext {
  readonly region: Region | undefined;
  /** The leader's wall clock time in milliseconds, as recorded in the log entry. */
  readonly wallMs: number;
  /** The format level in effect. */
  readonly level: number;
  readonly counts: Counts;
  readonly rules: RegionRules;
  open(region: Region, slice?: GcRange): Session;
  /** Creates one change for each index and constraint that is not replicated yet. */
  publishSchema(session: Session): readonly EncodedChange[];
}

interface BootstrappedContext extends OperationContext {
  readonly region: Region;
}

/**
 * Executes the operation in memory. The caller commits the result.
 * @throws ReplicationError if the command is refused
 */
export function runRegionOperation(
  operation: Exclude<RegionOperation, Step<"repair">>,
  context: OperationContext,
): CommandResult {
  if (operation.op === "settle") return configure(operation.settings, context);
  const { region } = context;
  if (region === undefined) throw refuse("CONFLICT", "the region is not founded yet");
  const bootstrapped = { ...context, region };
  switch (operation.op) {
    case "adopt":
      return adopt(operation.settings, bootstrapped);
    case "receive":
      return receive(operation, bootstrapped);
    case "resolve":
      return resolve(operation, context.open(region), context);
    case "forget":
      return collectTombstones(operation, bootstrapped);
    case "publish_schema":
      return publishSchema(bootstrapped);
    case "give_up":
      return giveUp(operation.region, bootstrapped);
    case "promote":
      return promote(operation, bootstrapped);
    case "readmit":
      return readmit(operation, bootstrapped);
    case "trim":
    case "stage":
    case "unstage":
    case "merge":
      return runMergeOperation(operation, bootstrapped);
    default:
      return runHistoryOperation(operation, bootstrapped);
  }
}

function configure(settings: RegionSettings, context: OperationContext): CommandResult {
  const { region } = context;
  if (region === undefined) return bootstrap(settings, context);
  const { self } = region.settings;
  if (settings.self !== self) {
    throw refuse("CONFLICT", `this is region "${self}"; it cannot become "${settings.self}"`);
  }
  const known = new Map(
    settings.others.map((other) => [other, region.meta.known.get(other) ?? EMPTY_VECTOR] as const),
  );
  return applySettings(settings, known, context, region);
}

/**
 * Creates the region's metadata. Existing data counts as the region's first write. That write is
 * not streamed to other regions, so they can get the data only from a snapshot.
 */
function bootstrap(settings: RegionSettings, context: OperationContext): CommandResult {
  const hasContent = Object.values(context.counts).some((count) => count > 0);
  const clock = hasContent ? context.rules.nextReading(CLOCK_START, context.wallMs) : CLOCK_START;
  const { self } = settings;
  const base: BaseWrite | undefined = hasContent ? { origin: self, seq: 1, ...clock } : undefined;
  const have: VersionVector = new Map(hasContent ? [[self, 1]] : []);
  const known = new Map(settings.others.map((other) => [other, EMPTY_VECTOR]));
  const meta = { clock, have, known, lost: new Set<RegionId>(), closed: [] };
  const region = { settings, base, meta, floor: have };
  return {
    ...context.open(region),
    changes: [],
    region,
    value: { op: "settle", outcome: "created" },
  };
}

/** A new strategy can pick other winners, so the records in conflict are recomputed. */
function applySettings(
  settings: RegionSettings,
  known: ReadonlyMap<RegionId, VersionVector>,
  context: OperationContext,
  before: Region,
): CommandResult {
  const lost = new Set([...before.meta.lost].filter((other) => known.has(other)));
  const region = { ...before, settings, meta: { ...before.meta, known, lost } };
  const session = context.open(region);
  const isSame = settings.strategy === before.settings.strategy;
  const keys = isSame ? [] : [...session.entities.conflicted()].map(({ key }) => key);
  return { ...session, changes: [], region, keys, value: { op: "settle", outcome: "updated" } };
}

function adopt(settings: RegionSettings, context: BootstrappedContext): CommandResult {
  const { region } = context;
  const { self, others } = region.settings;
  if (!others.includes(settings.self)) {
    throw refuse(
      "CONFLICT",
      `region "${self}" did not know "${settings.self}" when it was copied; add it there, then copy`,
    );
  }
  if ((region.meta.have.get(settings.self) ?? 0) > 0) {
    throw refuse("CONFLICT", `region "${settings.self}" has written already`);
  }
  if (!settings.others.includes(self)) {
    throw refuse("CONFLICT", `others must name "${self}", of which this is a copy`);
  }
  const known = new Map(
    settings.others.map((other) => {
      const vector = other === self ? region.meta.have : region.meta.known.get(other);
      return [other, vector ?? EMPTY_VECTOR] as const;
    }),
  );
  return applySettings(settings, known, context, region);
}

function receive(operation: Step<"receive">, context: BootstrappedContext): CommandResult {
  const session = context.open(context.region);
  const { from, upTo, contains, streams } = operation;
  // First record a change for each local index and constraint that is not replicated yet, so that a
  // remote definition of the same name is treated as a concurrent write.
  const published = context.publishSchema(session);
  const { encoded, stopped, clockAheadMs } = receiveChanges(
    operation,
    session.state,
    context.wallMs,
  );
  if (!session.state.isLost(from)) session.state.learn(from, upTo, contains);
  const have = vectorPairs(session.state.meta.have);
  const value = { op: "receive", applied: encoded.length, have, stopped, clockAheadMs };
  const region =
    streams && followTimelines(context.region, session.state.meta.have, { from, streams });
  return { ...session, changes: [...published, ...encoded], published, region, value };
}

/**
 * Applies changes received from another region in order, and stops at the first that cannot be
 * applied yet, for example because a causal dependency is missing.
 */
function receiveChanges(
  { changes, texts, from }: Step<"receive">,
  state: RegionState,
  wallMs: number,
) {
  const isLost = state.isLost(from);
  const encoded: EncodedChange[] = [];
  let clockAheadMs = 0;
  let stopped: JsonValue = null;
  for (let at = 0; at < changes.length && stopped === null; at += 1) {
    const change = changes[at] as Change;
    const received = isLost ? LOST : state.receive(change, wallMs);
    if (received.outcome === "applied") {
      clockAheadMs = Math.max(clockAheadMs, received.clockAheadMs);
      encoded.push({ change, text: texts[at] as string });
    } else if (received.outcome !== "known") {
      const missing = "missing" in received ? vectorPairs(received.missing) : [];
      const { origin, seq } = change;
      stopped = { outcome: received.outcome, origin, seq, missing };
    }
  }
  return { encoded, stopped, clockAheadMs };
}

function publishSchema(context: BootstrappedContext): CommandResult {
  const session = context.open(context.region);
  const published = context.publishSchema(session);
  const value = { op: "publish_schema", published: published.length };
  return { ...session, changes: published, published, value };
}

function collectTombstones(
  { beforeMs, after }: Step<"forget">,
  context: BootstrappedContext,
): CommandResult {
  const limit = REGION_LIMITS.forgetMax;
  const session = context.open(context.region, { after, limit });
  const scanned = [...session.entities.withTombstones()].map(({ key }) => key);
  const keepsConflicts = isFeatureEnabled("writeIntents", context.level);
  const forgotten = session.state.collectTombstones(beforeMs, keepsConflicts);
  const next = scanned.length < limit ? null : (scanned.at(-1) as string);
  const region = forgotten > 0 ? withCollected(context.region) : undefined;
  return { ...session, changes: [], region, value: { op: "forget", forgotten, next } };
}

function withCollected(region: Region): Region {
  const { history, meta } = region;
  if (history === undefined) return region;
  const stable = stableVector(meta.have, meta.known, new Set());
  return withHistory(region, { collected: vectorPairs(join(new Map(history.collected), stable)) });
}

function giveUp(region: RegionId, context: BootstrappedContext): CommandResult {
  const session = context.open(context.region);
  checkKnown(region, context);
  session.state.giveUp(region);
  return { ...session, changes: [], value: { op: "give_up", region } };
}

/** The highest epoch wins and the greater region name breaks ties, so all regions converge. */
function promote({ region, epoch }: Step<"promote">, context: BootstrappedContext): CommandResult {
  const { settings, promotion: before } = context.region;
  if (region !== settings.self) checkKnown(region, context);
  const isNewer =
    before === undefined ||
    epoch > before.epoch ||
    (epoch === before.epoch && region > before.region);
  const promotion = isNewer ? { region, epoch } : before;
  const session = context.open(context.region);
  const value = { op: "promote", region: promotion.region, epoch: promotion.epoch };
  return { ...session, changes: [], region: { ...context.region, promotion }, value };
}

function readmit(
  { region, contains }: Step<"readmit">,
  context: BootstrappedContext,
): CommandResult {
  const session = context.open(context.region);
  checkKnown(region, context);
  session.state.readmit(region);
  if (!includes(contains, context.region.floor)) {
    throw refuse("CONFLICT", `region "${region}" needs a full copy: what it lacks is not kept`);
  }
  return { ...session, changes: [], value: { op: "readmit", region } };
}

const LOST = { outcome: "lost" } as const;

function checkKnown(region: RegionId, { region: { meta } }: BootstrappedContext): void {
  if (!meta.known.has(region))
    throw refuse("NOT_FOUND", `region "${region}" is none of the others`);
}

function refuse(code: ReplicationError["code"], message: string): ReplicationError {
  return new ReplicationError(code, message);
}

const EMPTY_VECTOR: VersionVector = new Map();
