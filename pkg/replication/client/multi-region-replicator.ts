import type { Awaitable } from "../../base/index.ts";
import type { Command } from "../command.ts";
import { ReplicationError } from "../errors.ts";
import type { Health, RegionHealth } from "../health-types.ts";
import { operationOptions } from "../options/call-options.ts";
import { OptionChecker } from "../options/checker.ts";
import { ANY, oneOf, STRING } from "../options/rules.ts";
import type {
  RegionRejoinResult,
  RegionRepairResult,
  RegionsVerification,
} from "../region-results.ts";
import type { Receipt } from "../replicator.ts";
import type { OperationOptions, ReplicatorDeps } from "./base-replicator.ts";
import { isUnnamedLoser, keepSoleLoser, scopeOf } from "./conflict-lookup.ts";
import type {
  ConflictChoice,
  ConflictPageOptions,
  RegionConflict,
  RegionConflictPage,
  ResolveConflictOptions,
} from "./conflict-types.ts";
import { RaftGroupReplicator } from "./raft-replicator.ts";

export interface RegionPromotionResult {
  readonly promoted: string;
  readonly epoch: number;
  /** The previously promoted region (the one that clients were to use); null if there was none. */
  readonly was: string | null;
  /** For each region, how many of its changes are known to exist and have not arrived here. */
  readonly missing: readonly { readonly region: string; readonly missing: number }[];
}

type StoredPage = Awaitable<Pick<RegionConflictPage, "conflicts"> & { next: string | undefined }>;

export interface MultiRegionDeps extends ReplicatorDeps {
  /**
   * Lists the conflicts recorded in the storage. Undefined if the storage cannot list conflicts.
   */
  readonly conflictStore:
    | {
        conflict?(id: string): Awaitable<RegionConflict | undefined>;
        conflicts(after: string, limit: number): StoredPage;
        endedConflicts(after: string, limit: number): StoredPage;
      }
    | undefined;
  readonly encodeResolution: (id: string, choice: ConflictChoice) => Command | Promise<Command>;
}

type ConfirmOptions = OperationOptions & { readonly confirm?: boolean };

const CONFIRM_OPTIONS = operationOptions<ConfirmOptions>({ confirm: ANY });
const PAGE_OPTIONS = new OptionChecker<ConflictPageOptions>({
  state: oneOf(["open", "ended"]),
  after: STRING,
  limit: ANY,
});
const PAGE_DEFAULT = 100;
const PAGE_MAX = 1_000;

/**
 * Mode `multi_region`. With `cluster.primary_region`, all regions form one Raft group, whose voters
 * are in one region. Without it, each region is a Raft group that accepts writes and streams them
 * to the others, and membership and leadership operations act on this node's region.
 */
export class MultiRegionReplicator extends RaftGroupReplicator<"multi_region"> {
  readonly #deps: MultiRegionDeps;

  /** @internal `createReplicator` creates the instance. */
  constructor(deps: MultiRegionDeps) {
    super("multi_region", deps);
    this.#deps = deps;
  }

  /** The other regions, as this region's leader sees them. */
  async regions(options?: OperationOptions): Promise<readonly RegionHealth[]> {
    const leader: Health = await this.admin("describe", { wait: true }, options);
    return leader.regions ?? [];
  }

  /**
   * With a primary region, moves the voters to this node's region without losing a write. In an
   * active-active deployment, only records this region as the one that clients should use, and
   * reports how many remote changes it lacks.
   */
  promoteRegion(options?: OperationOptions): Promise<RegionPromotionResult> {
    return this.admin("promote region", {}, options);
  }

  /** Stops streaming to a lost region, and stops retaining changes for it or removes its learners. */
  async giveUpRegion(region: string, options?: OperationOptions): Promise<void> {
    await this.admin("give up region", { region }, options);
  }

  /**
   * Resumes streaming to a region that was declared lost with `giveUpRegion`. That region must be
   * reachable. The writes that each side has made meanwhile are merged.
   */
  async readmitRegion(region: string, options?: OperationOptions): Promise<void> {
    await this.admin("readmit region", { region }, options);
  }

  /** Relabels data that was restored from another region's snapshot as belonging to this region. */
  adoptRegion(
    options?: OperationOptions,
  ): Promise<{ readonly region: string; readonly was: string }> {
    return this.admin("adopt region", {}, options);
  }

  /**
   * Reports what each side of a fork would lose. With `confirm`, begins to replace this region's data
   * with that of the region `from`.
   */
  rejoinRegion(from: string, given?: ConfirmOptions): Promise<RegionRejoinResult> {
    const { confirm = false, ...options } = CONFIRM_OPTIONS.check(given, this.logger);
    return this.admin("rejoin region", { from, confirm }, options);
  }

  /** Compares the content with that of every other region, and repairs missing and corrupt copies. */
  verifyRegions(options?: OperationOptions): Promise<RegionsVerification> {
    return this.admin("verify regions", {}, options);
  }

  /** Lists the entities that differ from those of `from`. With `confirm`, takes that region's copies. */
  repairRegion(from: string, given?: ConfirmOptions): Promise<RegionRepairResult> {
    const { confirm = false, ...options } = CONFIRM_OPTIONS.check(given, this.logger);
    return this.admin("repair region", { from, confirm }, options);
  }

  /**
   * Returns one page of this region's conflicts, read at the node's level: open conflicts in key order, or ended
   * conflicts newest first.
   */
  override async listConflicts(options: ConflictPageOptions = {}): Promise<RegionConflictPage> {
    const {
      state = "open",
      after = "",
      limit = PAGE_DEFAULT,
    } = PAGE_OPTIONS.check(options, this.logger);
    if (!Number.isInteger(limit) || limit < 1 || limit > PAGE_MAX) {
      throw invalid("limit", `must be an integer from 1 to ${PAGE_MAX}`);
    }
    if (this.#deps.hasPrimaryRegion) return super.listConflicts();
    const store = this.#deps.conflictStore;
    if (store === undefined) throw invalid("storage", "lists no conflicts: use openRegionStorage");
    await this.read();
    const page = await (state === "open"
      ? store.conflicts(after, limit)
      : store.endedConflicts(after, limit));
    return { conflicts: page.conflicts, next: page.next ?? null };
  }

  /**
   * Resolves an open conflict with a write, which reaches the other regions like any other. A sole
   * loser needs no `origin` and `seq`. The receipt's `result.changed` is false if the data is unchanged.
   */
  override async resolveConflict(
    id: string,
    choice: ConflictChoice | { readonly keep: "loser"; readonly entity?: boolean | undefined },
    options: ResolveConflictOptions = {},
  ): Promise<Receipt> {
    if (typeof id !== "string" || id === "") throw invalid("id", "must be the id of a conflict");
    if (this.#deps.hasPrimaryRegion) return super.resolveConflict(id, choice);
    const { conflictStore: store, encodeResolution } = this.#deps;
    const isUnnamed = store !== undefined && isUnnamedLoser(choice);
    const complete = isUnnamed ? await keepSoleLoser(this, store, id) : checkChoice(choice);
    const command = await encodeResolution(id, { ...complete, ...scopeOf(choice) });
    return this.apply(command, options);
  }
}

/**
 * Validates a conflict resolution and returns it without extra fields, so that a caller may write
 * `{ keep: "loser", ...side }` with a `ConflictSide`.
 */
function checkChoice(choice: object): ConflictChoice {
  const { keep, origin, seq, value } = Object(choice);
  if (keep === "winner" || keep === "current") return { keep };
  if (keep === "loser" && typeof origin === "string" && Number.isInteger(seq)) {
    return { keep, origin, seq };
  }
  if (keep === undefined && value !== undefined) return { value };
  throw invalid(
    "choice",
    'must be { keep: "winner" }, { keep: "current" }, { keep: "loser" }, { keep: "loser", origin, seq } or { value }',
  );
}

function invalid(field: string, problem: string): ReplicationError {
  return new ReplicationError("INVALID", `${field} ${problem}`, { field });
}
