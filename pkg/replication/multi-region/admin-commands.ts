import { type JsonValue, parseRegionId, type RegionId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { RegionHealth } from "../health-types.ts";
import type { AdminCommand, Handler } from "../mode/mode.ts";
import type { RegionInfo, Vector } from "../ports/index.ts";
import type { Leadership } from "./leadership.ts";
import type { RegionOperation, RegionSettings } from "./operations.ts";
import type { OperationOutcome, Propose } from "./region-proposals.ts";

export interface RegionAdminDeps {
  readonly settings: RegionSettings;
  leads(): boolean;
  leadership(): Leadership | undefined;
  readonly propose: Propose;
  info(): RegionInfo | undefined;
  regions(): readonly RegionHealth[];
  /** The sequence number of a region's latest change, as that region last reported it. */
  reportedSeq(region: RegionId): number | undefined;
  /** The error that explains why this region does not accept writes yet, if known. */
  refusal(): ReplicationError | undefined;
  invalidate(): void;
  /** Resolves once `info` and `regions` reflect every entry that has been applied. */
  refresh(): Promise<void>;
}

const noLeader = (message: string): ReplicationError =>
  new ReplicationError("NO_LEADER", message, { retryAfterMs: 1_000 });

/** The admin commands for regions. They run on the region's leader. */
export class RegionAdminCommands {
  readonly #deps: RegionAdminDeps;
  readonly handlers = {
    "region status": this.#asLeader(() => this.#status()),
    "promote region": this.#asLeader((args) => this.#promote(args)),
    "give up region": this.#asLeader((args) => this.#giveUp(args)),
    "readmit region": this.#asLeader((args) => this.#readmit(args)),
    "adopt region": this.#asLeader(() => this.#adopt()),
    "rejoin region": this.#asLeader(({ from, confirm }) =>
      this.#leadership().rejoin(from === undefined ? from : this.#other(from), confirm === true),
    ),
    "verify regions": this.#asLeader(() => this.#leadership().verifier.verify()),
    "repair region": this.#asLeader(({ from, confirm }) =>
      this.#leadership().verifier.repairFrom(this.#other(from), confirm === true),
    ),
  };

  constructor(deps: RegionAdminDeps) {
    this.#deps = deps;
  }

  #asLeader(handler: Handler): Handler {
    return (...request) =>
      this.#deps.leads() ? handler(...request) : noLeader("this region has no leader now");
  }

  #leadership(): Leadership {
    const leadership = this.#deps.leadership();
    if (leadership !== undefined) return leadership;
    throw this.#deps.refusal() ?? noLeader("the region's leader is not ready yet");
  }

  #other(from: JsonValue | undefined): RegionId {
    const { others } = this.#deps.info() ?? this.#deps.settings;
    const region = others.find((other) => other === from);
    if (region !== undefined) return region;
    throw new ReplicationError(
      "INVALID",
      `from must be one of the other regions: ${others.join(", ")}`,
      { field: "from" },
    );
  }

  #status(): JsonValue {
    const { settings, regions, reportedSeq, refusal } = this.#deps;
    const info = this.#deps.info();
    const have: Vector = info?.have ?? new Map();
    return {
      region: settings.self,
      data_of: info?.self ?? null,
      strategy: info?.strategy ?? settings.strategy,
      promoted: info?.promotion?.region ?? null,
      promotion: info?.promotion?.epoch ?? 0,
      clock_ms: info?.clockMs ?? null,
      obstacle: refusal()?.message ?? null,
      contains: Object.fromEntries(have),
      regions: regions().map((region): JsonValue => {
        const id = region.region as RegionId;
        const known = info?.known.get(id);
        return {
          region: id,
          state: region.state,
          reason: region.reason,
          address: region.address,
          lag_entries: region.lagEntries,
          lag_bytes: region.lagBytes,
          lag_ms: region.lagMs,
          clock_ahead_ms: region.clockAheadMs,
          history: region.history ?? null,
          differences: region.differences ?? 0,
          contains: known === undefined ? null : Object.fromEntries(known),
          ...(info === undefined ? {} : progressOf(id, info, reportedSeq(id))),
        };
      }),
    };
  }

  /**
   * Records this region as the one that clients should use after a regional failover. Other regions
   * are not fenced. Remote changes not yet received are reported but do not block the promotion,
   * since they may never arrive.
   */
  async #promote(args: AdminCommand["args"]): Promise<JsonValue> {
    const { settings, reportedSeq, refusal } = this.#deps;
    const { self } = settings;
    const info = this.#deps.info();
    const stopped = refusal();
    if (stopped !== undefined) throw stopped;
    if (info === undefined)
      throw new ReplicationError(
        "NO_LEADER",
        "the region is not bootstrapped yet: all its members must be running",
      );
    if (args.region !== undefined && toRegion(args.region) !== self) {
      throw new ReplicationError("CONFLICT", `this node is of region "${self}"`, {
        hint: `ask a node of region "${String(args.region)}"`,
      });
    }
    const epoch = (info.promotion?.epoch ?? 0) + 1;
    await this.#write({ op: "promote", region: self, epoch });
    return {
      promoted: self,
      epoch,
      was: info.promotion?.region ?? null,
      missing: info.others.flatMap((region): JsonValue[] => {
        const progress = progressOf(region, info, reportedSeq(region));
        return progress.missing > 0 ? [{ region, ...progress }] : [];
      }),
    };
  }

  async #giveUp(args: AdminCommand["args"]): Promise<JsonValue> {
    const region = toRegion(args.region);
    await this.#write({ op: "give_up", region });
    return { region, given_up: true };
  }

  async #readmit(args: AdminCommand["args"]): Promise<JsonValue> {
    const region = toRegion(args.region);
    const { contains, unconfirmed } = await this.#leadership().readmission.everywhere(region);
    this.#deps.invalidate();
    return { region, contains: Object.fromEntries(contains), unconfirmed: [...unconfirmed] };
  }

  async #adopt(): Promise<JsonValue> {
    const { settings, info } = this.#deps;
    const before = info()?.self;
    if (before === undefined || before === settings.self) {
      const what = before === undefined ? "of no region" : `of region "${before}" already`;
      throw new ReplicationError("CONFLICT", `the data of this node is ${what}`, {
        hint: "adopt is for a copy of another region: nornicctl region status shows the region",
      });
    }
    await this.#write({ op: "adopt", settings });
    return { region: settings.self, was: before };
  }

  async #write(operation: RegionOperation): Promise<void> {
    const outcome = await new Promise<OperationOutcome>((done) => {
      this.#deps.propose(operation, done);
    });
    this.#deps.invalidate();
    if (!outcome.ok) throw outcome.error;
    // The caller's next command, or its next write at consistency ALL, must see this operation.
    await this.#deps.refresh();
  }
}

/**
 * Counts the changes made in `region`: applied here (`received`), known to exist (`told`), and the
 * difference (`missing`). Missing changes are in transit, or lost if that region is gone and no
 * other region relays them.
 */
function progressOf(
  region: RegionId,
  { have, known }: RegionInfo,
  reported: number | undefined,
): { readonly received: number; readonly told: number; readonly missing: number } {
  const received = have.get(region) ?? 0;
  const counts = [...known.values()].map((vector) => vector.get(region) ?? 0);
  const told = Math.max(received, reported ?? 0, ...counts);
  return { received, told, missing: told - received };
}

function toRegion(value: JsonValue | undefined): RegionId {
  const region = typeof value === "string" ? parseRegionId(value) : undefined;
  if (region !== undefined) return region;
  throw new ReplicationError("INVALID", "region must be a region's name", { field: "region" });
}
