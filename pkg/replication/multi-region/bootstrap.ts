import type { LogIndex } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { WriteCondition } from "../mode/write-queue.ts";
import type { RegionInfo } from "../ports/index.ts";
import type { RegionEvent } from "./notes.ts";
import type { RegionSettings } from "./operations.ts";
import type { Propose } from "./region-proposals.ts";

const STRATEGY_KEY = "cluster.conflict_strategy";
const REGIONS_KEY = "cluster.remote_regions";

export interface RegionBootstrapDeps {
  readonly settings: RegionSettings;
  /** Returns the reason why the region cannot be bootstrapped yet, if any. */
  objection(): Promise<string | undefined>;
  /** The members that are not known to have this node's value of a setting. */
  unconfirmed(key: string): readonly string[];
  readonly propose: Propose;
  applied(): LogIndex;
  /** Requests that the region's stored settings be read again from the state machine. */
  invalidate(): void;
  note(event: RegionEvent, reason: string): void;
}

/**
 * The bootstrap phase of this node:
 * - `following`: this node is not the leader.
 * - `looking`: waiting to read the stored region settings.
 * - `asking`: checking that all members run in `multi_region` mode.
 * - `settling`: the configured settings are being committed.
 * - `open`: the stored settings are up to date.
 * - `closed`: writes are refused until an operator corrects the mismatch.
 */
type Phase = "following" | "looking" | "asking" | "settling" | "open" | "closed";

/**
 * MR-43: the leader bootstraps its region by committing the region's settings (its name, the other
 * regions and the conflict strategy), and updates the stored settings when its configuration
 * differs. Client writes wait, because a write from before bootstrap would not be replicated to
 * other regions.
 */
export class RegionBootstrap {
  readonly #deps: RegionBootstrapDeps;
  #phase: Phase = "following";
  #since: LogIndex = 0 as LogIndex;
  #refusal: ReplicationError | undefined;
  #waitsFor: string | undefined;

  constructor(deps: RegionBootstrapDeps) {
    this.#deps = deps;
  }

  /**
   * Whether the stored settings are up to date, so that this leader may exchange changes
   * and accept client writes.
   */
  get isOpen(): boolean {
    return this.#phase === "open";
  }

  /** The error that explains why the region does not accept writes yet, if known. */
  get refusal(): ReplicationError | undefined {
    if (this.#phase === "closed") return this.#refusal;
    if (this.#phase === "following" || this.#waitsFor === undefined) return undefined;
    return new ReplicationError("NO_LEADER", this.#waitsFor, { retryAfterMs: 1_000 });
  }

  /** What this leader does with a client's write. It refuses it if the settings need an operator. */
  get verdict(): ReturnType<WriteCondition["check"]> {
    if (this.#phase === "open") return "pass";
    return (this.#phase === "closed" && this.#refusal) || "hold";
  }

  /**
   * Tracks this node's Raft role after every step. A new leader starts by polling the stored
   * settings.
   */
  follow({ leads, serves }: { readonly leads: boolean; readonly serves: boolean }): void {
    if (!leads) this.#phase = "following";
    else if (serves && this.#phase === "following") {
      this.#phase = "looking";
      this.#since = this.#deps.applied();
      this.#deps.invalidate();
    }
  }

  /**
   * Compares the stored settings in `info` with the configuration, then bootstraps the region,
   * updates its settings, or starts or stops accepting writes.
   * @param index - a log index that was applied before `info` was read
   */
  seen(info: RegionInfo | undefined, index: LogIndex): void {
    const isBusy = this.#phase === "asking" || this.#phase === "settling";
    if (this.#phase === "following" || isBusy || index < this.#since) return;
    const { settings } = this.#deps;
    if (info !== undefined && info.self !== settings.self) this.#close(foreign(info, settings));
    else if (info === undefined) void this.#bootstrap();
    else if (this.isOutdated(info)) this.#update(info);
    else this.#phase = "open";
  }

  /** Whether the leader has to change the stored settings. */
  isOutdated(info: RegionInfo): boolean {
    return !isSame(info, this.#wanted(info));
  }

  /** Describes a configured value that this leader does not put into force yet. */
  deferral(info: RegionInfo): string | undefined {
    const { settings, unconfirmed } = this.#deps;
    const { strategy, others } = this.#wanted(info);
    const text = (key: string, value: string): string =>
      `${key} stays ${value} until all members are running with the same value (waiting for ${unconfirmed(key).join(", ")})`;
    if (strategy !== settings.strategy) return text(STRATEGY_KEY, strategy);
    if (others.length === settings.others.length) return undefined;
    return text(REGIONS_KEY, `[${others.join(", ")}]`);
  }

  /**
   * MR-69: another strategy, or the removal of a region, stops replication. Both need every member,
   * so that a failover to a node with stale settings causes neither.
   */
  #wanted(info: RegionInfo): RegionSettings {
    const { settings, unconfirmed } = this.#deps;
    const source = (key: string) => (unconfirmed(key).length === 0 ? settings : info);
    if (isSame(info, settings)) return settings;
    return {
      ...settings,
      strategy: source(STRATEGY_KEY).strategy as RegionSettings["strategy"],
      others: [...new Set([...settings.others, ...source(REGIONS_KEY).others])].sort(),
    };
  }

  /**
   * MR-53: bootstraps the region after checking that all members run `multi_region`, since a member
   * in another mode could not apply region commands.
   */
  async #bootstrap(): Promise<void> {
    this.#phase = "asking";
    const objection = await this.#deps.objection();
    if (this.#phase !== "asking") return;
    const isNews = objection !== this.#waitsFor;
    this.#waitsFor = objection;
    if (objection === undefined) this.#proposeSettings(this.#deps.settings);
    else {
      this.#phase = "looking";
      if (isNews) this.#deps.note("region_waits", objection);
    }
  }

  /** Warns first: regions that have removed each other cannot report the split afterwards. */
  #update(info: RegionInfo): void {
    const wanted = this.#wanted(info);
    for (const region of info.others) {
      if (wanted.others.includes(region) || info.lost.has(region)) continue;
      const hint = `unless that is intended, list it in ${REGIONS_KEY} again`;
      this.#deps.note("region_removed", `region "${region}" is no longer listed; ${hint}`);
    }
    this.#proposeSettings(wanted);
  }

  #proposeSettings(settings: RegionSettings): void {
    const { propose } = this.#deps;
    this.#phase = "settling";
    propose({ op: "settle", settings }, (outcome) => {
      if (this.#phase !== "settling") return;
      if (outcome.ok) {
        const { others, strategy } = settings;
        this.#deps.note(
          "region_settled",
          `${strategy}; other regions: ${others.join(", ") || "none"}`,
        );
        this.#phase = "looking";
        this.#deps.invalidate();
      } else if (isFinal(outcome.error)) this.#close(outcome.error);
      // The settings were not committed. An immediate retry would fail too, so wait for the next
      // poll.
      else this.#phase = "looking";
    });
  }

  #close(error: ReplicationError): void {
    if (this.#phase !== "closed") {
      const event = error.details.field === undefined ? "region_unsettled" : "region_foreign";
      this.#deps.note(event, error.message);
    }
    this.#phase = "closed";
    this.#refusal = error;
  }
}

function isSame(info: RegionInfo, { others, strategy, driftMsMax }: RegionSettings): boolean {
  const isSameList = info.others.join() === others.join();
  return isSameList && info.strategy === strategy && info.driftMsMax === driftMsMax;
}

/** Whether the error is permanent, so that proposing the settings again would fail the same way. */
function isFinal({ code }: ReplicationError): boolean {
  return code === "CONFLICT" || code === "INVALID";
}

function foreign(info: RegionInfo, { self }: RegionSettings): ReplicationError {
  return new ReplicationError(
    "CONFLICT",
    `the data of this node is that of region "${info.self}"; the configuration says "${self}"`,
    {
      field: "NORNICDB_CLUSTER_REGION_ID",
      hint: `if it is a copy that shall become region "${self}": nornicctl region adopt; else set it to ${info.self}`,
    },
  );
}
