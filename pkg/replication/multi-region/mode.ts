import type { LogIndex, NodeId, RegionId } from "../../base/index.ts";
import { problemIf } from "../catalogue.ts";
import { ReplicationError } from "../errors.ts";
import { RegionMetrics } from "../health/region-metrics.ts";
import { HISTORY_LEVEL } from "../history/node-history.ts";
import type { Handlers, ModeHealth, SettleRead } from "../mode/mode.ts";
import type { Write } from "../mode/tickets.ts";
import type { WriteCondition } from "../mode/write-queue.ts";
import { TickClock } from "../peers/tick-clock.ts";
import {
  type ContentCheck,
  FIRST_FORMAT,
  type FormatInfo,
  MessageType,
  type PeerMessage,
  type RegionInfo,
} from "../ports/index.ts";
import type { HealthProblem } from "../problem.ts";
import { RaftMode, type RaftModeDeps } from "../raft/index.ts";
import { RAFT_EVENTS } from "../raft/notes.ts";
import type { ReadLevel } from "../replicator.ts";
import type { RequestsOf } from "../requests.ts";
import { type Founding, type LinkedClusters, reportedFormat } from "../upgrade/index.ts";
import { RegionAdminCommands } from "./admin-commands.ts";
import { RegionBootstrap } from "./bootstrap.ts";
import { ClockAlarms } from "./clock-alarms.ts";
import { ConflictReporter } from "./conflict-reporter.ts";
import { includes, type Proposed, type RegionProposal, type Vector } from "./core/index.ts";
import { type RegionsHealth, regionsHealth } from "./health.ts";
import { historyRefusal, ownHistoryProblem, problemWith } from "./history/describe.ts";
import { conditionOf } from "./history/report.ts";
import { RegionInfoPoller } from "./info-poller.ts";
import { Leadership } from "./leadership.ts";
import { RegionLinks } from "./links.ts";
import { checkMemberModes } from "./members-mode.ts";
import { allRegions, type MultiRegionDeps } from "./mode-deps.ts";
import { REGION_EVENTS, type RegionEvent } from "./notes.ts";
import { Promotions } from "./promotions.ts";
import { ReceivePacer } from "./receive-pacer.ts";
import { hasChanges, RegionFormats } from "./region-formats.ts";
import { type Propose, regionProposer } from "./region-proposals.ts";
import { RegionStreamer } from "./region-streamer.ts";
import { RegionWaits } from "./region-waits.ts";
import { RequestHandler } from "./request-handler.ts";
import { toProposed } from "./to-proposed.ts";
import { TombstoneGc } from "./tombstone-gc.ts";
import type { MessageMetadata } from "./wire/index.ts";

/** Interval of background maintenance. */
const MAINTENANCE_MS = 1_000;

/** Raft within the region, plus a change stream to and from every other region. */
export class MultiRegionMode extends RaftMode {
  override readonly events = { ...RAFT_EVENTS, ...REGION_EVENTS };
  readonly #deps: MultiRegionDeps;
  readonly #propose: Propose;
  readonly #bootstrap: RegionBootstrap;
  readonly #links: RegionLinks;
  readonly #formats: RegionFormats;
  readonly #streamer: RegionStreamer;
  readonly #pacer: ReceivePacer;
  readonly #waits: RegionWaits;
  readonly #poller: RegionInfoPoller;
  readonly #alarms: ClockAlarms;
  readonly #tombstoneGc: TombstoneGc;
  readonly #metrics: RegionMetrics;
  readonly #promotions: Promotions;
  readonly #requestHandler: RequestHandler;
  readonly #adminCommands: RegionAdminCommands;
  readonly #conflicts: ConflictReporter;
  readonly #ticks: TickClock;
  #info: RegionInfo | undefined;
  #leadership: Leadership | undefined;
  #isFirstLeader = true;
  #isCorrupt = false;
  #read = { chars: 0, changes: 0 };
  #leader: string | null = null;
  #lastMaintenanceMs: number;
  #started = false;
  #following = false;
  #wanted = false;

  constructor(raft: RaftModeDeps, deps: MultiRegionDeps) {
    super(raft);
    const { settings, clock, metrics } = deps;
    this.#deps = deps;
    this.#lastMaintenanceMs = clock.monotonicMs();
    this.#ticks = new TickClock({ clock, tickMs: deps.tickMs, stallMs: Number.MAX_SAFE_INTEGER });
    this.#formats = new RegionFormats(() => deps.level?.current);
    this.#links = new RegionLinks({
      ...deps,
      metadata: (region) => this.#metadata(region),
      formats: this.#formats,
    });
    this.#metrics = new RegionMetrics(metrics);
    const note = this.#note.bind(this);
    this.#alarms = new ClockAlarms({ clock, note });
    this.#pacer = this.#openPacer();
    const propose = this.#openProposer();
    this.#propose = propose;
    this.#bootstrap = new RegionBootstrap({
      settings,
      unconfirmed: (key) => this.sharedSettings.unconfirmed(key),
      objection: () => checkMemberModes(this.admin),
      propose,
      applied: () => this.host.applied().index,
      invalidate: () => this.#poller.invalidate(),
      note: (event, reason) => this.#note(event, settings.self, reason),
    });
    this.#tombstoneGc = new TombstoneGc({ clock, propose, retentionMs: deps.tombstoneMs });
    this.#promotions = new Promotions({
      propose,
      info: () => this.#info,
      notify: async (region) => void (await this.#probe(region)),
      changed: ({ region }) => this.#note("region_promoted", region, "by an operator"),
    });
    this.#requestHandler = this.#openRequestHandler();
    this.#streamer = this.#openStreamer();
    this.#waits = new RegionWaits({
      clock,
      self: settings.self,
      timeoutMs: deps.waitMs,
      all: deps.semiSync,
      wait: (request, seq) => this.#streamer.input({ kind: "wait", request, seq }),
      cancel: (request) => this.#streamer.input({ kind: "cancel_wait", request }),
    });
    this.#poller = new RegionInfoPoller({
      log: deps.regions,
      clock,
      applied: () => this.host.applied().index,
      pauseMs: () => this.#pauseMs(),
      seen: (info, index) => this.#seen(info, index),
      failed: (error) => this.#note("region_facts_unknown", settings.self, String(error)),
    });
    this.#conflicts = new ConflictReporter({ ...deps, emit: (event) => this.host.emit(event) });
    this.#adminCommands = this.#openAdminCommands();
  }

  #openPacer(): ReceivePacer {
    return new ReceivePacer({
      clock: this.#deps.clock,
      propose: (operation, done) => this.#receive(operation, done),
      isApplying: () => this.host.applied().index < this.host.state().hard.commit,
      followerDelaysMs: () => this.successorDelaysMs(),
      unappliedEntries: () => this.host.state().log.last - this.host.applied().index,
    });
  }

  #openProposer(): Propose {
    const { clock, encode } = this.#deps;
    const propose = regionProposer({ clock, encode, append: (write) => this.host.append([write]) });
    return (operation, done) => {
      this.#pacer.beforeOperation(operation);
      propose(operation, done);
    };
  }

  #openRequestHandler(): RequestHandler {
    return new RequestHandler({
      promoted: (promotion) => this.#promotions.observe(promotion),
      info: () => this.#info,
      leadership: () => this.#leadership,
      take: (message) => this.#streamer.request(message),
      format: () => this.#deps.level?.current,
      surveyFormat: () => this.upgrade.survey(),
      followFormat: (level) => this.#followLevel(level),
      note: (region, reason) => this.#note("region_disagrees", region, reason),
    });
  }

  #openAdminCommands(): RegionAdminCommands {
    return new RegionAdminCommands({
      settings: this.#deps.settings,
      propose: this.#propose,
      leads: () => this.#leads(),
      info: () => this.#info,
      regions: () => this.#regions().regions,
      reportedSeq: (region) => this.#requestHandler.reportedSeq(region),
      leadership: () => this.#leadership,
      refusal: () => this.#bootstrap.refusal ?? this.#historyRefusal(),
      invalidate: () => {
        this.#poller.invalidate();
        this.#follow();
      },
      refresh: () => this.#poller.refresh(),
    });
  }

  #openStreamer(): RegionStreamer {
    const { regionCore, regions } = this.#deps;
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
      send: async (region, message) =>
        this.#leadership?.gate.send(region, message) ?? { kind: "failed" },
      retarget: (region, leader) => this.#links.retarget(region, leader),
      propose: (operation, done) =>
        operation.op === "receive"
          ? this.#pacer.submit(operation, done)
          : this.#receive(operation, done),
      release: (request, reached) => this.#waits.released(request, reached),
      // Skip clock drift events here: they are logged separately, with a rate limit.
      note: (event, region, reason) => {
        if (event !== "region_clock_ahead") this.#note(event, region, reason);
      },
      fail: (error) => this.host.fail(error),
    });
  }

  /** Returns the current leadership, which begins when the bootstrap admits writes. */
  #lead(): Leadership {
    this.#leadership ??= new Leadership({
      ...this.#deps,
      self: this.#deps.settings.self,
      links: this.#links,
      streamer: this.#streamer,
      metrics: this.#metrics,
      isFirstLeader: this.#isFirstLeader,
      spareBytes: () => this.host.spareBytes(),
      hasLease: () => this.core.view(this.host.state()).hasLease(),
      info: () => this.#info as RegionInfo,
      applied: () => this.host.applied().index,
      propose: this.#propose,
      note: this.#note.bind(this),
    });
    return this.#leadership;
  }

  #endLeadership(): void {
    const ended = this.#leadership;
    if (ended === undefined) return;
    this.#leadership = undefined;
    this.#pacer.cancel();
    ended.end();
  }

  override conditions(): readonly WriteCondition[] {
    const bootstrap: WriteCondition = {
      check: () => (this.#leads() ? this.#bootstrap.verdict : "pass"),
      reason: () => this.#bootstrap.refusal ?? "the region's settings to be committed",
    };
    const history: WriteCondition = {
      check: () => {
        if (!this.#started || !this.#leads()) return "pass";
        if (!this.#bootstrap.isOpen)
          return new ReplicationError("NO_LEADER", "the region's settings are changing");
        const leadership = this.#lead();
        leadership.admission.beginTimeline();
        return leadership.refusal ?? (leadership.admission.isHolding ? "hold" : "pass");
      },
      reason: () => "the other regions to report their histories",
    };
    return [this.firstCommit, bootstrap, this.initialLevel.condition, history];
  }

  #historyRefusal(): ReplicationError | undefined {
    const found = this.#historyProblem();
    return found && historyRefusal(found);
  }

  #historyProblem(): HealthProblem | undefined {
    if (this.#leadership !== undefined) return this.#leadership.ownProblem;
    return this.#info && ownHistoryProblem(this.#info, false, undefined);
  }

  #isCopying(): boolean {
    return this.#info !== undefined && conditionOf(this.#info) === "copying";
  }

  override async started(): Promise<void> {
    // A node that stopped during a copy must refuse its first read.
    this.#info = await this.#deps.regions.facts();
    await super.started();
    this.#ticks.restart();
    this.#started = true;
    this.#poller.invalidate();
    this.#follow();
  }

  protected override append(writes: readonly Write[]): void {
    this.#pacer.onLocalRequest();
    super.append(writes.map((write) => this.#waits.hold(write)));
  }

  /** An applied write may still have to wait for another region. */
  override acknowledgedOnApply(): undefined {
    return undefined;
  }

  protected override handleRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    return message.type === MessageType.regionChanges
      ? this.#requestHandler.handle(from, message.payload)
      : super.handleRequest(from, message);
  }

  protected override handlers(): Handlers<RequestsOf<"multi_region">> {
    return { ...super.handlers(), ...this.#adminCommands.handlers };
  }

  override setCorruption(found: ContentCheck | undefined): void {
    super.setCorruption(found);
    if (found !== undefined && !this.#isCorrupt) this.#leadership?.verifier.runNow();
    this.#isCorrupt = found !== undefined;
  }

  override read(level: ReadLevel, key: string | undefined, settle: SettleRead): void {
    this.#pacer.onLocalRequest();
    const isLocal = level === "ONE" || level === "LOCAL_ONE";
    const refusal = isLocal && !this.#isCopying() ? undefined : this.#historyRefusal();
    if (refusal === undefined) super.read(level, key, settle);
    else settle(refusal);
  }

  override isLocallyReadable(): boolean {
    return !this.#isCopying() && super.isLocallyReadable();
  }

  override isReadable(durationMs: number): boolean {
    return super.isReadable(durationMs) && this.#historyRefusal() === undefined;
  }

  override stepped(): void {
    super.stepped();
    this.#follow();
  }

  override health(): ModeHealth {
    const health = super.health();
    const { regions, problems } = this.#regions();
    return {
      ...health,
      region: this.#deps.settings.self,
      regions,
      problems: health.problems.concat(
        problemIf("region_not_bootstrapped", this.#bootstrap.refusal?.message),
        this.#historyProblem() ?? [],
        problems,
      ),
    };
  }

  override async leaving(): Promise<void> {
    this.#waits.end("this node is stopping");
    await super.leaving();
  }

  override async close(): Promise<void> {
    this.#started = false;
    this.#poller.close();
    this.#endLeadership();
    this.#streamer.close();
    this.#links.disconnect();
    await super.close();
    await this.#deps.closeLinks();
  }

  #leads(): boolean {
    return this.host.state().lead !== null;
  }

  /**
   * Returns the minimum interval between reads of the region's replication metadata from the state
   * machine, in milliseconds. The leader reads it once per timer tick, or immediately if a write or
   * the region's bootstrap is waiting for it.
   */
  #pauseMs(): number {
    if (this.#info !== undefined && conditionOf(this.#info) !== "open") return 0;
    if (!this.#leads()) return MAINTENANCE_MS;
    return this.#bootstrap.isOpen && !this.#waits.areFresh ? this.#deps.tickMs : 0;
  }

  /**
   * Proposes an operation of the cross-region stream to the Raft log: either changes received from
   * another region, or the decision to stop replicating to a region.
   */
  #receive(operation: RegionProposal, done: (outcome: Proposed) => void): void {
    this.#propose(operation, (outcome) => {
      const proposed = toProposed(outcome);
      if (operation.op === "receive" && operation.texts.length > 0 && proposed.ok) {
        this.#alarms.observe(operation.from, proposed.clockAheadMs);
      }
      done(proposed);
    });
  }

  /**
   * A corrupt state machine, or one that a full disk has rolled back, is older than the log. Other
   * regions would take it for an old disk.
   */
  #isOutdated(info: RegionInfo | undefined): boolean {
    if (this.#deps.lostState() !== undefined) return true;
    if (this.#leadership === undefined || this.#info === undefined) return false;
    return info === undefined || (!this.#isCopying() && !includes(info.have, this.#info.have));
  }

  #seen(info: RegionInfo | undefined, index: LogIndex): void {
    if (this.#isOutdated(info)) return;
    const wasCopying = this.#isCopying();
    this.#info = info;
    // A copy replaces the history on which the positions of the streams and the verdicts rest.
    if (wasCopying && !this.#isCopying()) {
      this.#streamer.input({ kind: "role", leading: false, leader: null });
      this.#endLeadership();
    }
    const { self } = this.#deps.settings;
    if (info?.self === self) {
      const { have, floor, known, lost } = info;
      this.#streamer.input({ kind: "applied", view: { have, floor, known, lost } });
      this.#waits.appliedUpTo(index, have.get(self) ?? 0);
      this.#conflicts.seen(info);
    }
    this.#bootstrap.seen(info, index);
    if (this.#bootstrap.isOpen) this.#lead().admission.beginTimeline();
    this.#follow();
  }

  /**
   * Advances the region's bootstrap, cross-region streaming and metadata reads after the Raft state
   * has changed. A reentrant call schedules another iteration instead of recursing.
   */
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
    const { host } = this;
    const leads = this.#leads();
    this.#bootstrap.follow({ leads, serves: leads && host.view().isLeader });
    this.#followRole();
    this.#leadership?.advance();
    host.queue.advance();
    this.#pacer.advance();
    const ticks = this.#ticks.advance();
    for (let tick = 0; tick < Number(ticks); tick += 1) this.#streamer.input({ kind: "tick" });
    if (ticks !== 0) this.#waits.tick();
    this.#poller.poll();
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#lastMaintenanceMs < MAINTENANCE_MS) return;
    this.#lastMaintenanceMs = nowMs;
    if (!this.#bootstrap.isOpen || this.#bootstrap.isOutdated(this.#info as RegionInfo)) {
      this.#poller.invalidate();
      return;
    }
    this.#metrics.measure(this.#regions().regions);
    this.#promotions.tick();
    const { admission, refusal, retention, verifier } = this.#lead();
    if (admission.isHolding || refusal !== undefined) return;
    retention.tick();
    verifier.tick();
    this.#tombstoneGc.tick();
    // Replicate indexes and constraints that other regions have not been sent yet. The operation is
    // idempotent, so it is proposed repeatedly until it has been applied.
    if (this.#info?.hasUnpublishedSchema) this.#propose({ op: "publish_schema" }, () => {});
  }

  #followRole(): void {
    const leading = this.#bootstrap.isOpen;
    const was = this.#streamer.isLeading;
    const { leader, role } = this.host.state();
    if (!leading) this.#endLeadership();
    if (leader !== null && role !== "leader") this.#isFirstLeader = false;
    if (leading === was && leader === this.#leader) return;
    this.#leader = leader;
    // A leader that is not serving yet must not redirect other regions to its own address.
    const elsewhere = role === "leader" ? null : super.health().leaderAddr;
    this.#streamer.input({ kind: "role", leading, leader: elsewhere });
    if (leading && !was) this.#promotions.begin();
    if (!was || leading) return;
    this.#waits.end("the leader of the region changed");
    this.#links.disconnect();
    this.#metrics.forget();
  }

  #regions(): RegionsHealth {
    const { chars, changes } = this.#read;
    return regionsHealth({
      self: this.#deps.settings.self,
      lag: this.#streamer.lag(),
      isLeading: this.#streamer.isLeading,
      tickMs: this.#deps.tickMs,
      changeBytes: changes === 0 ? undefined : chars / changes,
      links: this.#links,
      clockAheadMs: (region) => this.#alarms.of(region),
      problemWith: (region) =>
        this.#leadership?.problemWith(region) ??
        (this.#info && problemWith(this.#info, region, undefined)),
      differences: (region) => this.#leadership?.verifier.differencesWith(region).length ?? 0,
      objection: (region) => this.#requestHandler.objection(region) ?? this.#formats.held(region),
    });
  }

  #settingsInForce(): Pick<RegionInfo, "self" | "others" | "strategy"> {
    const { settings } = this.#deps;
    return this.#info?.self === settings.self ? this.#info : settings;
  }

  protected override settingsWarning(): string | undefined {
    const deferral = this.#bootstrap.isOpen && this.#info && this.#bootstrap.deferral(this.#info);
    return [super.settingsWarning(), deferral].filter(Boolean).join("; ") || undefined;
  }

  #metadata(region: RegionId): MessageMetadata {
    const settings = this.#settingsInForce();
    const agreement = { strategy: settings.strategy, regions: allRegions(settings) };
    const format = this.#deps.level?.current;
    const history = this.#leadership?.gate.reportFor(region);
    return { agreement, promotion: this.#info?.promotion, format, history };
  }

  /** Queries every other region, except those that are given up. */
  protected override linkedFormats(timeoutMs: number): ReturnType<LinkedClusters> {
    return Promise.all(
      this.#linkedRegions().map(async (region) => {
        return { name: `region ${region}`, response: await this.#survey(region, timeoutMs) };
      }),
    );
  }

  /** A new region may have chosen its level alone. Following it must not cut an older one off. */
  #followLevel(level: number): void {
    const isExcluded = (region: RegionId): boolean =>
      this.#formats.lacks(region, level) && this.#links.isConnected(region);
    if (!this.#linkedRegions().some(isExcluded)) this.upgrade.follow(level);
  }

  #linkedRegions(): readonly RegionId[] {
    return this.#settingsInForce().others.filter((region) => this.#info?.lost.has(region) !== true);
  }

  #survey(region: RegionId, timeoutMs: number): Promise<FormatInfo | ReplicationError> {
    const contains = this.#info?.have ?? new Map();
    const message = { from: this.#deps.settings.self, contains, runs: [] };
    return this.#links
      .survey(region, message, { timeoutMs, isStreaming: () => this.#streamer.isLeading })
      .catch((error: Error) => new ReplicationError("NO_LEADER", error.message));
  }

  /** A region logs commands of its own, so its version vector shows whether it is new. */
  protected override founding(): Founding {
    const cluster = super.founding();
    const level = (): number => this.#deps.level?.current?.level ?? FIRST_FORMAT.level;
    const query = async (region: RegionId): Promise<FormatInfo | undefined> => {
      if (!this.#formats.isKnown(region)) return undefined;
      const format = reportedFormat(await this.#survey(region, this.#deps.callTimeoutMs));
      // A region with a silent member reports its current level as its highest.
      if (format === undefined || format.newest === FIRST_FORMAT.level) return undefined;
      return format.level > FIRST_FORMAT.level ? { ...format, newest: format.level } : format;
    };
    return {
      term: () => (this.#bootstrap.isOpen ? cluster.term() : null),
      isNew: () => level() === FIRST_FORMAT.level && !hasChanges(this.#info),
      isCaughtUp: cluster.isCaughtUp,
      sources: () => [
        ...cluster.sources(),
        ...this.#linkedRegions().map((one) => ({ name: `region ${one}`, query: () => query(one) })),
      ],
      ceiling: () => this.#formats.ceiling,
      // The first write must follow the beginning of a timeline.
      isStale: () => level() >= HISTORY_LEVEL && this.#info?.history === undefined,
    };
  }

  /** Fetches another region's version vector. */
  async #probe(region: RegionId): Promise<Vector> {
    const contains = this.#info?.have ?? new Map();
    return this.#links.probe(region, { from: this.#deps.settings.self, contains, runs: [] });
  }

  #note(event: RegionEvent, region: RegionId, reason: string): void {
    const { level, text } = REGION_EVENTS[event];
    this.#deps.logger.log(level, event, text, { region, reason });
    this.onEvent(event, `${region}: ${reason}`);
  }
}
