import type { RegionId } from "../../base/index.ts";
import { noMetrics } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { VERIFY_INTERVAL_MS } from "../peers/peer-deps.ts";
import type { Transport } from "../ports/index.ts";
import { type OpenRaftDeps, recoverRaft } from "../raft/index.ts";
import { createRegionCore, type RegionCoreOptions } from "./core/index.ts";
import { REGION_STREAM_LIMITS } from "./limits.ts";
import { MultiRegionMode } from "./mode.ts";
import type { EncodeRegionOperation, RegionSettings } from "./operations.ts";
import { REGION_WIRE_LIMITS } from "./wire/index.ts";

/** The operator's multi-region configuration. Times are in milliseconds. */
export interface MultiRegionSettings {
  readonly self: RegionId;
  /** Nodes of the other regions; a region may be named several times. */
  readonly remotes: readonly { readonly region: RegionId; readonly address: string }[];
  readonly mode: "async" | "semi_sync";
  /** A batch with this many changes is sent without waiting for `batchMs`. */
  readonly batchChanges: number;
  /** Maximum time that changes wait for a batch to fill before they are sent. */
  readonly batchMs: number;
  readonly strategy: RegionSettings["strategy"];
  /**
   * A remote timestamp that is further ahead than this is reported, and does not advance the local
   * hybrid logical clock.
   */
  readonly driftMsMax: number;
  /** How long a tombstone is retained before it may be garbage-collected. */
  readonly tombstoneMs: number;
  /**
   * Replication to a region stops once more unacknowledged changes than this are retained for it. 0
   * disables the limit.
   */
  readonly keptChangesMax: number;
}

export interface OpenMultiRegionDeps extends OpenRaftDeps {
  readonly region: MultiRegionSettings;
  /**
   * The transport for outgoing cross-region connections. It authenticates with a name of the form
   * `<region>.<node>` and never listens.
   */
  readonly links: Pick<Transport, "connect" | "close">;
  readonly encode: EncodeRegionOperation;
}

/**
 * Opens multi-region replication after crash recovery. The result owns both the intra-region and
 * the cross-region transport.
 * @throws ReplicationError `INVALID` if the state machine does not support regions;
 * `STORAGE_FAILED` if the membership file is unreadable
 */
export async function openMultiRegion(deps: OpenMultiRegionDeps): Promise<MultiRegionMode> {
  const { region, stateMachine, settings } = deps;
  const { regions } = stateMachine;
  if (regions === undefined) {
    throw new ReplicationError(
      "INVALID",
      "this storage does not support multi-region replication",
      {
        field: "storage",
        hint: "open it with openRegionStorage",
      },
    );
  }
  const raft = await recoverRaft(deps);
  const { tickMs } = raft.timing;
  return new MultiRegionMode(raft, {
    ...deps,
    settings: regionSettings(region),
    regionCore: createRegionCore(coreOptions(region, tickMs)),
    regions,
    lostState: () => stateMachine.lost,
    transport: deps.links,
    remotes: addressesOf(region),
    callTimeoutMs: REGION_STREAM_LIMITS.callMsMax,
    tickMs,
    semiSync: region.mode === "semi_sync",
    waitMs: Math.floor(settings.retryMs * WAIT_SHARE),
    tombstoneMs: region.tombstoneMs,
    keptChangesMax: region.keptChangesMax,
    closeLinks: () => deps.links.close(),
    verifyIntervalMs: settings.verifyIntervalMs ?? VERIFY_INTERVAL_MS,
    metrics: deps.metrics ?? noMetrics,
  });
}

/**
 * The fraction of the commit timeout that a write may spend waiting for a remote region's
 * acknowledgement. The rest is for the commit in the local region.
 */
const WAIT_SHARE = 0.75;

function regionSettings({ self, remotes, strategy, driftMsMax }: MultiRegionSettings) {
  const others = [...new Set(remotes.map(({ region }) => region))].sort();
  return { self, others, strategy, driftMsMax };
}

function addressesOf({ remotes }: MultiRegionSettings): ReadonlyMap<RegionId, readonly string[]> {
  const addresses = new Map<RegionId, string[]>();
  for (const { region, address } of remotes) {
    const known = addresses.get(region) ?? [];
    addresses.set(region, [...known, address]);
  }
  return addresses;
}

function coreOptions(region: MultiRegionSettings, tickMs: number): RegionCoreOptions {
  const ticks = (ms: number) => Math.max(1, Math.round(ms / tickMs));
  const { changesMax } = REGION_WIRE_LIMITS;
  const limits = REGION_STREAM_LIMITS;
  const batchChanges = Math.min(region.batchChanges, changesMax);
  return {
    self: region.self,
    batchTicks: ticks(region.batchMs),
    batchChanges,
    messageChangesMax: Math.max(batchChanges, limits.messageChanges),
    messageCharsMax: limits.messageCharsMax,
    windowMax: limits.window,
    proposalsMax: limits.window,
    backoffTicks: ticks(limits.backoffMs),
    backoffTicksMax: ticks(limits.backoffMsMax),
    relayTicks: ticks(limits.relayMs),
    reportTicks: ticks(limits.reportMs),
    waitsMax: limits.waitsMax,
  };
}
