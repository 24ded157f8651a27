import type { LogIndex, Position, RegionId } from "../../base/index.js";
import type { LogLevel } from "../../runtime/index.js";
import type {
  AdminCommand,
  Mode,
  ModeHealth,
  ModeHost,
  SettleAdminCommand,
  SettleRead,
} from "../driver/mode.js";
import { TickClock } from "../driver/peers/tick-clock.js";
import type { Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { ContentCheck, Entry, RegionInfo } from "../ports/index.js";
import type { RaftCore, RaftInput, RaftMode, RaftOwnEffect, RaftState } from "../raft/index.js";
import type { ReadLevel, RegionHealth } from "../replicator.js";
import type { LinkedClusters } from "../upgrade/index.js";
import { ClockAlarms } from "./clock-alarms.js";
import type { Proposed, RegionProposal, Vector } from "./core/index.js";
import { FactsPump } from "./facts-pump.js";
import { Forgetting } from "./forgetting.js";
import { Founding } from "./founding.js";
import { regionsHealth } from "./health.js";
import { RegionLinks } from "./links.js";
import { objectionOf } from "./members-mode.js";
import { allRegions, type MultiRegionParts } from "./mode-parts.js";
import { REGION_NOTES, type RegionEvent } from "./notes.js";
import { Promotions } from "./promotions.js";
import { Reception } from "./reception.js";
import { RegionFormats } from "./region-formats.js";
import { RegionMeters } from "./region-meters.js";
import { RegionOrders } from "./region-orders.js";
import { type OperationOutcome, RegionProposals } from "./region-proposals.js";
import { RegionStreamer } from "./region-streamer.js";
import { RegionWaits } from "./region-waits.js";
import { toProposed } from "./to-proposed.js";
import type { RegionRemarks } from "./wire/index.js";

/** Interval of background maintenance. */
const SELDOM_MS = 1_000;

/** Raft within the region, plus a change stream to and from every other region. */
export class MultiRegionMode implements Mode<RaftState, RaftInput, RaftOwnEffect> {
  readonly core: RaftCore;
  readonly #parts: MultiRegionParts;
  readonly #raft: RaftMode;
  readonly #proposals: RegionProposals;
  readonly #founding: Founding;
  readonly #links: RegionLinks;
  readonly #formats: RegionFormats;
  readonly #streamer: RegionStreamer;
  readonly #waits: RegionWaits;
  readonly #pump: FactsPump;
  readonly #alarms: ClockAlarms;
  readonly #forgetting: Forgetting;
  readonly #meters: RegionMeters;
  readonly #promotions: Promotions;
  readonly #reception: Reception;
  readonly #orders: RegionOrders;
  readonly #ticks: TickClock;
  #host: ModeHost<RaftState, RaftInput> | undefined;
  #facts: RegionInfo | undefined;
  #read = { chars: 0, changes: 0 };
  #leader: string | null = null;
  #seldomMs: number;
  #started = false;
  #following = false;
  #wanted = false;

  constructor(parts: MultiRegionParts) {
    const { settings, clock, metrics } = parts;
    this.#parts = parts;
    this.#raft = parts.openRaft(
      (order) => this.#orders.work(order),
      (patienceMs) => this.#surveyFormats(patienceMs),
    );
    this.core = this.#raft.core;
    this.#seldomMs = clock.monotonicMs();
    this.#ticks = new TickClock({ clock, tickMs: parts.tickMs, stallMs: Number.MAX_SAFE_INTEGER });
    this.#formats = new RegionFormats(() => parts.level?.current);
    this.#links = new RegionLinks({
      ...parts,
      remarks: () => this.#remarks(),
      formats: this.#formats,
    });
    this.#meters = new RegionMeters(metrics);
    const note = this.#note.bind(this);
    this.#alarms = new ClockAlarms({ clock, note });
    const propose = this.#propose.bind(this);
    this.#proposals = new RegionProposals({
      clock,
      encode: parts.encode,
      append: (write) => this.#bound().append([write]),
    });
    this.#founding = new Founding({
      settings,
      objection: () => objectionOf(this.#raft),
      propose,
      append: (writes) => this.#bound().append(writes.map((write) => this.#waits.hold(write))),
      applied: () => this.#bound().applied().index,
      lookAgain: () => this.#pump.again(),
      note: (event, reason) => this.#note(event, settings.self, reason),
    });
    this.#forgetting = new Forgetting({ clock, propose, retentionMs: parts.tombstoneMs });
    this.#promotions = new Promotions({
      propose,
      facts: () => this.#facts,
      tell: async (region) => void (await this.#ask(region)),
      changed: ({ region }) => this.#note("region_promoted", region, "by an operator"),
    });
    this.#reception = this.#openReception();
    this.#streamer = this.#openStreamer();
    this.#waits = new RegionWaits({
      clock,
      self: settings.self,
      patienceMs: parts.waitMs,
      all: parts.semiSync,
      wait: (request, seq) => this.#streamer.input({ kind: "wait", request, seq }),
      forsake: (request) => this.#streamer.input({ kind: "forsake", request }),
    });
    this.#pump = new FactsPump({
      log: parts.regions,
      clock,
      applied: () => this.#bound().applied().index,
      pauseMs: () => this.#pauseMs(),
      seen: (facts, index) => this.#seen(facts, index),
      failed: (error) => this.#note("region_facts_unknown", settings.self, String(error)),
    });
    this.#orders = this.#openOrders();
  }

  #openReception(): Reception {
    return new Reception({
      promoted: (promotion) => this.#promotions.heard(promotion),
      facts: () => this.#facts,
      isLeading: () => this.#streamer.isLeading,
      take: (message) => this.#streamer.request(message),
      format: () => this.#parts.level?.current,
      surveyFormat: () => this.#raft.surveyFormat(),
      followFormat: (level) => this.#raft.followFormat(level),
      note: (region, reason) => this.#note("region_disagrees", region, reason),
    });
  }

  #openOrders(): RegionOrders {
    return new RegionOrders({
      settings: this.#parts.settings,
      propose: this.#propose.bind(this),
      leads: () => this.#leads(),
      facts: () => this.#facts,
      regions: () => this.#regions(),
      heard: (region) => this.#reception.heard(region),
      obstacle: () => this.#founding.obstacle,
      ask: (region) => this.#ask(region),
      lookAgain: () => {
        this.#pump.again();
        this.#follow();
      },
    });
  }

  #openStreamer(): RegionStreamer {
    const { regionCore, regions } = this.#parts;
    return new RegionStreamer({
      core: regionCore,
      log: {
        changes: async (origin, after, limits) => {
          const kept = await regions.changes(origin, after, limits);
          for (const text of kept.texts) this.#read.chars += text.length;
          this.#read.changes += kept.texts.length;
          return kept;
        },
      },
      send: (region, message) => this.#links.send(region, message),
      retarget: (region, leader) => this.#links.retarget(region, leader),
      propose: (operation, done) => this.#receive(operation, done),
      release: (request, reached) => this.#waits.released(request, reached),
      // `ClockAlarms` logs clock drift, at a limited rate.
      note: (event, region, reason) => {
        if (event !== "region_clock_ahead") this.#note(event, region, reason);
      },
      fail: (error) => this.#bound().fail(error),
    });
  }

  bind(host: ModeHost<RaftState, RaftInput>): void {
    this.#host = host;
    this.#raft.bind({
      ...host,
      append: (writes) => this.#founding.pass(writes, host.state().lead !== null),
    });
  }

  recovered(applied: Position): RaftInput {
    return this.#raft.recovered(applied);
  }

  async started(): Promise<void> {
    this.#parts.onChanges((from, payload) => this.#reception.handle(from, payload));
    await this.#raft.started();
    this.#ticks.restart();
    this.#started = true;
    this.#pump.again();
    this.#follow();
  }

  carryOut(effect: RaftOwnEffect): void {
    this.#raft.carryOut(effect);
  }

  propose(writes: readonly Write[]): void {
    this.#raft.propose(writes);
  }

  atMarker(marker: Entry): Promise<void> {
    return this.#raft.atMarker(marker);
  }

  damaged(found: ContentCheck | undefined): void {
    this.#raft.damaged?.(found);
  }

  read(level: ReadLevel, key: string | undefined, settle: SettleRead): void {
    this.#raft.read(level, key, settle);
  }

  stepped(): void {
    this.#raft.stepped();
    this.#follow();
  }

  order(order: AdminCommand, settle: SettleAdminCommand): void {
    this.#raft.order(order, settle);
  }

  describe(note: string): { readonly level: LogLevel; readonly text: string } {
    return this.#raft.describe(note);
  }

  noted(event: string, cause: string): void {
    this.#raft.noted(event, cause);
  }

  health(): ModeHealth {
    const health = this.#raft.health();
    const obstacle = this.#founding.obstacle;
    return {
      ...health,
      region: this.#parts.settings.self,
      regions: this.#regions(),
      ...(obstacle === undefined ? {} : { reason: obstacle.message, healthy: false }),
    };
  }

  beforeCompaction(upTo: LogIndex): Promise<LogIndex> {
    return this.#raft.beforeCompaction(upTo);
  }

  cut(base: Position): void {
    this.#raft.cut(base);
  }

  async leaving(): Promise<void> {
    this.#waits.end("this node is stopping");
    await this.#raft.leaving();
  }

  async close(): Promise<void> {
    this.#started = false;
    this.#pump.close();
    this.#streamer.close();
    this.#links.disconnect();
    await this.#raft.close();
    await this.#parts.closeLinks();
  }

  #bound(): ModeHost<RaftState, RaftInput> {
    if (this.#host === undefined) throw new Error("the mode is bound before it is used");
    return this.#host;
  }

  #leads(): boolean {
    return this.#bound().state().lead !== null;
  }

  #propose(
    operation: Parameters<RegionProposals["propose"]>[0],
    done: (outcome: OperationOutcome) => void,
  ): void {
    this.#proposals.propose(operation, done);
  }

  /** The leader polls once per tick, or immediately if a write or the bootstrap waits. */
  #pauseMs(): number {
    if (!this.#leads()) return SELDOM_MS;
    return this.#founding.isOpen && !this.#waits.areFresh ? this.#parts.tickMs : 0;
  }

  /** Proposes remote changes or a `give_up` on behalf of the streamer. */
  #receive(operation: RegionProposal, done: (outcome: Proposed) => void): void {
    this.#proposals.propose(operation, (outcome) => {
      const proposed = toProposed(outcome);
      if (operation.op === "receive" && operation.texts.length > 0 && proposed.ok) {
        this.#alarms.heard(operation.from, proposed.clockAheadMs);
      }
      done(proposed);
    });
  }

  #seen(facts: RegionInfo | undefined, index: LogIndex): void {
    this.#facts = facts;
    const { self } = this.#parts.settings;
    if (facts?.self === self) {
      const { have, floor, known, lost } = facts;
      this.#streamer.input({ kind: "applied", view: { have, floor, known, lost } });
      this.#waits.appliedUpTo(index, have.get(self) ?? 0);
    }
    this.#founding.seen(facts, index);
    this.#follow();
  }

  /** Reacts to the core's state. A reentrant call causes another iteration. */
  #follow(): void {
    this.#wanted = true;
    if (!this.#started || this.#following) return;
    this.#following = true;
    try {
      while (this.#wanted) {
        this.#wanted = false;
        this.#advance();
      }
    } finally {
      this.#following = false;
    }
  }

  #advance(): void {
    const host = this.#bound();
    const leads = this.#leads();
    this.#founding.follow({ leads, serves: leads && host.view().isLeader });
    this.#followRole();
    const ticks = this.#ticks.advance();
    for (let tick = 0; tick < Number(ticks); tick += 1) this.#streamer.input({ kind: "tick" });
    if (ticks !== 0) this.#waits.tick();
    this.#pump.look();
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#seldomMs < SELDOM_MS) return;
    this.#seldomMs = nowMs;
    if (!this.#founding.isOpen) {
      this.#pump.again();
      return;
    }
    this.#meters.measure(this.#regions());
    this.#forgetting.tick();
    this.#promotions.tick();
    // Idempotent, and repeated here until it has been applied.
    if (this.#facts?.hasUnpublishedSchema) this.#propose({ op: "publish_schema" }, () => {});
  }

  #followRole(): void {
    const leading = this.#founding.isOpen;
    const was = this.#streamer.isLeading;
    const { leader, role } = this.#bound().state();
    if (leading === was && leader === this.#leader) return;
    this.#leader = leader;
    // A leader that is not serving yet must not redirect to itself.
    const elsewhere = role === "leader" ? null : this.#raft.health().leaderAddr;
    this.#streamer.input({ kind: "role", leading, leader: elsewhere });
    if (leading && !was) this.#promotions.begin();
    if (!was || leading) return;
    this.#waits.end("the leader of the region changed");
    this.#links.disconnect();
    this.#meters.forget();
  }

  #regions(): readonly RegionHealth[] {
    const { chars, changes } = this.#read;
    return regionsHealth({
      lag: this.#streamer.lag(),
      isLeading: this.#streamer.isLeading,
      tickMs: this.#parts.tickMs,
      changeBytes: changes === 0 ? undefined : chars / changes,
      links: this.#links,
      clockAheadMs: (region) => this.#alarms.of(region),
      objection: (region) => this.#reception.objection(region) ?? this.#formats.held(region),
    });
  }

  #remarks(): RegionRemarks {
    const { settings } = this.#parts;
    const agreement = { strategy: settings.strategy, regions: allRegions(settings) };
    const format = this.#parts.level?.current;
    return { agreement, promotion: this.#facts?.promotion, format };
  }

  /** Given-up regions are skipped. */
  #surveyFormats(patienceMs: number): ReturnType<LinkedClusters> {
    const { self, others } = this.#parts.settings;
    const message = { from: self, contains: this.#facts?.have ?? new Map(), runs: [] };
    const asked = others.filter((region) => this.#facts?.lost.has(region) !== true);
    return Promise.all(
      asked.map(async (region) => {
        const answer = await this.#links
          .survey(region, message, { patienceMs, isStreaming: () => this.#streamer.isLeading })
          .catch((error: Error) => new ReplicationError("NO_LEADER", error.message));
        return { name: `region ${region}`, response: answer };
      }),
    );
  }

  /** Fetches another region's version vector. */
  async #ask(region: RegionId): Promise<Vector> {
    const contains = this.#facts?.have ?? new Map();
    return this.#links.ask(region, { from: this.#parts.settings.self, contains, runs: [] });
  }

  #note(event: RegionEvent, region: RegionId, reason: string): void {
    const { level, text } = REGION_NOTES[event];
    this.#parts.logger.log(level, event, text, { region, reason });
    this.#raft.noted(event, `${region}: ${reason}`);
  }
}
