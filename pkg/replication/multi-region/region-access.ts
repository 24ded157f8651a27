import type { JsonValue, RegionId } from "../../base/index.ts";
import { type Clock, delay, type Random, type Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { RegionInfo, RegionLog, RegionQuery, RegionResults } from "../ports/index.ts";
import { diagnosisText } from "../problem.ts";
import { givenUpBy } from "./history/describe.ts";
import type { HistoryReport } from "./history/report.ts";
import { GivenUpError, type RegionLinks } from "./links.ts";
import type { RegionOperation } from "./operations.ts";
import type { OperationOutcome, Propose } from "./region-proposals.ts";
import { readSummaries } from "./verify/summaries.ts";
import type { PeerQuery } from "./wire/index.ts";

export interface RegionAccessDeps {
  readonly self: RegionId;
  readonly regions: RegionLog;
  readonly links: Pick<RegionLinks, "query">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  lostState(): string | undefined;
  readonly propose: Propose;
}

/**
 * The I/O of the long tasks of one leadership: recovery and verification. Every call fails once the
 * leadership has ended, so a task cannot continue into the next one.
 */
export class RegionAccess {
  readonly #deps: RegionAccessDeps;
  #hasEnded = false;

  constructor(deps: RegionAccessDeps) {
    this.#deps = deps;
  }

  end(): void {
    this.#hasEnded = true;
  }

  nonce(): string {
    return Buffer.from(this.#deps.random.bytes(6)).toString("hex");
  }

  async pause(ms: number): Promise<void> {
    if (!this.#hasEnded) await delay(this.#deps.timers, ms);
  }

  /** The region's metadata now, rather than at the last poll. */
  async info(): Promise<RegionInfo> {
    this.#assertLeading();
    return (await this.#deps.regions.facts()) as RegionInfo;
  }

  async write(operation: RegionOperation): Promise<JsonValue> {
    this.#assertLeading();
    const outcome = await new Promise<OperationOutcome>((done) => {
      this.#deps.propose(operation, done);
    });
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  }

  async local<Query extends RegionQuery>(query: Query): Promise<RegionResults[Query["kind"]]> {
    if (query.kind !== "summaries") return this.#inspect(query);
    const page = await readSummaries((slice) => this.#inspect(slice), this.#deps.clock, query);
    return page as RegionResults[Query["kind"]];
  }

  async #inspect<Query extends RegionQuery>(query: Query): Promise<RegionResults[Query["kind"]]> {
    this.#assertLeading();
    const result = await this.#deps.regions.inspect?.(query);
    if (result !== undefined) return result as RegionResults[Query["kind"]];
    throw new ReplicationError("CONFLICT", "this storage cannot be compared with other regions");
  }

  async remote<Query extends RegionQuery>(
    region: RegionId,
    query: Query,
  ): Promise<RegionResults[Query["kind"]]> {
    return (await this.request(region, query)).result as RegionResults[Query["kind"]];
  }

  /** Returns the result of a query, with the report of the region's leader. */
  async request(
    region: RegionId,
    query: PeerQuery,
  ): Promise<{ readonly result: unknown; readonly report: HistoryReport }> {
    const { links, self } = this.#deps;
    const { result, history } = await links
      .query(region, { from: self, contains: new Map(), runs: [] }, query, () =>
        this.#assertLeading(),
      )
      .catch((error: Error) => {
        const cause =
          error instanceof GivenUpError ? diagnosisText(givenUpBy(region, self)) : error.message;
        const text = `the request to region "${region}" failed: ${cause}`;
        throw Object.assign(new ReplicationError("CONFLICT", text), { cause: error });
      });
    this.#assertLeading();
    if (history !== undefined) return { result, report: history };
    throw new ReplicationError("CONFLICT", `region "${region}" did not report its history`);
  }

  #assertLeading(): void {
    const lost = this.#deps.lostState();
    if (lost !== undefined) throw new ReplicationError("CONFLICT", lost);
    if (this.#hasEnded)
      throw new ReplicationError("NO_LEADER", "the region's leader changed", {
        retryAfterMs: 1_000,
      });
  }
}
