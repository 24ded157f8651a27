import type { RegionId } from "../../../base/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import type { CopiedState, RegionInfo } from "../../ports/index.ts";
import { seqOf } from "../core/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import { UnreachableError } from "../links.ts";
import type { RegionEvent } from "../notes.ts";
import type { RegionAccess } from "../region-access.ts";
import type { StateReader } from "./copy.ts";
import { deltaPages } from "./delta.ts";
import type { Contact, RegionGate } from "./gate.ts";
import { type MergeTurn, nextTurn, type PeerTurn } from "./merge-turns.ts";
import { conditionOf, isIsolated, peersOf } from "./report.ts";

export interface StateMergeDeps {
  readonly access: RegionAccess;
  readonly clock: Clock;
  readonly gate: RegionGate;
  /** The region's metadata at the last poll. */
  info(): RegionInfo;
  note(event: RegionEvent, region: RegionId, reason: string): void;
}

const { recoveryRetryMs, copyNoticeMs, reportMs, mergeResumeMs } = REGION_STREAM_LIMITS;

/**
 * MR-70, MR-71: merges the state of each region that no longer retains changes which this one
 * lacks. The state is staged in the log first, so losing the source or the leader at any point
 * leaves nothing half merged that this region could not finish alone.
 */
export class StateMerge {
  readonly #deps: StateMergeDeps;
  readonly #delays = new Map<RegionId, string>();
  #isRunning = false;
  #turn: MergeTurn = "idle";

  constructor(deps: StateMergeDeps) {
    this.#deps = deps;
  }

  /** Why the last attempt to merge the region's state failed. */
  delayWith(region: RegionId): string | undefined {
    return this.#delays.get(region);
  }

  get turn(): MergeTurn {
    return this.#deps.info().history?.merge?.state ? "merging" : this.#turn;
  }

  /** Runs the next step if one is due, unless one is running. */
  advance(): void {
    const { access, gate, info } = this.#deps;
    if (this.#isRunning || !info().canMerge) return;
    if (info().history?.merge === undefined && !gate.isSplit) return;
    this.#isRunning = true;
    const rest = async (): Promise<void> => {
      await access.pause(recoveryRetryMs);
      this.#turn = "idle";
      this.#isRunning = false;
    };
    // A step starts from the replicated state, so one whose log entry failed is simply repeated.
    void this.#step().then(rest, rest);
  }

  async #step(): Promise<void> {
    const { access, gate, info } = this.#deps;
    if (info().history?.merge?.state) return this.#applyInParts();
    await this.#unstage();
    for (const { region, verdict } of gate.contacts) {
      if (verdict.split === undefined) continue;
      try {
        await this.#mergeIfDue(region);
        this.#delays.delete(region);
        if (this.#turn === "merging") return;
      } catch (error) {
        this.#delays.set(region, (error as Error).message);
        await access.pause(reportMs);
        this.#turn = "idle";
      }
    }
  }

  async #mergeIfDue(region: RegionId): Promise<void> {
    const { access, gate, note } = this.#deps;
    const { report } = await access.request(region, { kind: "report" });
    if (!(await this.#isDue(await gate.check({ region, report })))) return;
    await this.#unstage();
    const pin = access.nonce();
    const { self } = this.#deps.info();
    const pinned = await access.request(region, { kind: "pin", region: self, pin });
    if (pinned.report.session !== report.session) return;
    const state = pinned.result as CopiedState;
    this.#delays.delete(region);
    note("region_merging", region, "it no longer retains changes that this region lacks");
    const { pages, entities } = await this.#stage(region, pin, state);
    if (await access.local({ kind: "needs parts" })) await this.#takeTurn(region);
    // Changes from a third region may have arrived meanwhile, and belong to another branch.
    if (!this.#isMergeable(await gate.check({ region, report }))) return;
    await access.write({ op: "merge", state, pages });
    note("region_merged", region, `${entities} entities differed`);
    // The turn must not appear idle before the polled state shows the merge.
    while (this.#turn === "merging" && !this.#deps.info().history?.merge?.state) {
      if (!(await access.info()).history?.merge?.state) return;
      await access.pause(recoveryRetryMs);
    }
  }

  async #takeTurn(source: RegionId): Promise<void> {
    const { access } = this.#deps;
    this.#turn = "claiming";
    while (this.#turn !== "merging") {
      const info = await access.info();
      const peers = await Promise.all(peersOf(info).map((region) => this.#turnOf(region)));
      this.#turn = nextTurn({ region: info.self, turn: this.#turn }, peers);
      const busy = peers.find(({ turn }) => turn !== "idle");
      if (busy === undefined) continue;
      this.#delays.set(source, `waiting for the merge in region "${busy.region}"`);
      await access.pause(reportMs);
    }
    this.#delays.delete(source);
    // The followers of the previous region may not have noticed yet that its merge has ended.
    await access.pause(copyNoticeMs);
  }

  /** A region that does not respond counts as idle, because it may never return. */
  #turnOf(region: RegionId): Promise<PeerTurn> {
    return this.#deps.access.request(region, { kind: "report" }).then(
      ({ result }) => ({ region, turn: (result as Pick<PeerTurn, "turn">).turn }),
      () => ({ region, turn: "idle" }),
    );
  }

  #isMergeable({ region, report, verdict }: Contact): boolean {
    const info = this.#deps.info();
    if (conditionOf(info) !== "open" || this.#deps.gate.isSuspect) return false;
    return (
      verdict.split?.lacksHere === true && !isIsolated(report.condition) && !info.lost.has(region)
    );
  }

  async #isDue(contact: Contact): Promise<boolean> {
    const { access } = this.#deps;
    const { region, report } = contact;
    const info = await access.info();
    const { self, have, floor } = info;
    if (!this.#isMergeable(contact) || conditionOf(info) !== "open") return false;
    const lacking = [...report.floor].filter(([origin, seq]) => seqOf(have, origin) < seq);
    if (lacking.some(([origin]) => origin === region)) {
      // Of two regions that merge each other, the lower id goes first.
      const isMutual = seqOf(report.have, self) < seqOf(floor, self);
      return !(isMutual && region < self && report.condition === "open");
    }
    // A third region's changes may still be arriving from that region.
    await access.pause(reportMs);
    const later = (await access.info()).have;
    return lacking.some(([origin]) => seqOf(later, origin) === seqOf(have, origin));
  }

  async #stage(
    region: RegionId,
    pin: string,
    { have, collected }: CopiedState,
  ): Promise<{ readonly pages: number; readonly entities: number }> {
    const { access } = this.#deps;
    const staged = { pages: 0, entities: 0 };
    const reader: StateReader = {
      local: (query) => access.local(query),
      remote: (source, query) => this.#resuming(source, () => access.remote(source, query)),
    };
    const pages = deltaPages(reader, { region, pin, have }, [...(await access.info()).have]);
    for await (const { entities: differing, closed } of pages) {
      const query = { kind: "unmerged", entities: differing, have, collected } as const;
      const keys = new Set(await access.local(query));
      const entities = differing.filter(([key]) => keys.has(key));
      if (entities.length + closed.length === 0) continue;
      await access.write({ op: "stage", entities, closed });
      staged.pages += 1;
      staged.entities += entities.length;
    }
    return staged;
  }

  /** The source keeps its pin while the link is down, so the staged pages stay valid. */
  async #resuming<Result>(source: RegionId, request: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#deps;
    const untilMs = clock.monotonicMs() + mergeResumeMs;
    for (;;) {
      try {
        const result = await request();
        this.#delays.delete(source);
        return result;
      } catch (error) {
        const { cause, message } = error as Error;
        if (!(cause instanceof UnreachableError) || clock.monotonicMs() >= untilMs) throw error;
        this.#delays.set(source, message);
      }
    }
  }

  async #unstage(): Promise<void> {
    const { access } = this.#deps;
    if ((await access.info()).history?.merge?.state === null) await access.write({ op: "unstage" });
  }

  /** Runs once the polled state refuses requests, so that no write sees a partly merged state. */
  async #applyInParts(): Promise<void> {
    const { access } = this.#deps;
    await access.pause(copyNoticeMs);
    for (;;) {
      const staged = (await access.info()).history?.merge;
      if (!staged?.state) return;
      await access.write({ op: "merge", state: staged.state, pages: staged.pages });
    }
  }
}
