import type { LogIndex, RegionId } from "../../base/index.ts";
import { problem } from "../catalogue.ts";
import { ReplicationError } from "../errors.ts";
import type { RegionMetrics } from "../health/region-metrics.ts";
import type { RegionInfo } from "../ports/index.ts";
import { diagnosisText, type HealthProblem } from "../problem.ts";
import type { RegionRejoinResult } from "../region-results.ts";
import type { SetAside } from "../set-aside/index.ts";
import { WriteAdmission } from "./history/admission.ts";
import { readDelta } from "./history/delta.ts";
import {
  type HistoryProblem,
  historyRefusal,
  ownHistoryProblem,
  problemWith,
} from "./history/describe.ts";
import { type Contact, RegionGate } from "./history/gate.ts";
import { StateMerge } from "./history/merge.ts";
import { Readmission } from "./history/readmit.ts";
import { Recovery } from "./history/recovery.ts";
import { rejoin } from "./history/rejoin.ts";
import { conditionOf, peersOf } from "./history/report.ts";
import { Retention } from "./history/retention.ts";
import { SecondLeaders } from "./history/second-leaders.ts";
import type { RegionLinks } from "./links.ts";
import type { RegionEvent } from "./notes.ts";
import { RegionAccess, type RegionAccessDeps } from "./region-access.ts";
import type { RegionStreamer } from "./region-streamer.ts";
import { RegionVerifier } from "./verify/verifier.ts";
import type { PeerQuery } from "./wire/index.ts";

export interface LeadershipDeps extends RegionAccessDeps {
  /** Whether the Raft lease rules out another leader in this region. */
  hasLease(): boolean;
  readonly links: RegionLinks;
  readonly streamer: Pick<RegionStreamer, "input" | "request">;
  readonly setAside: SetAside;
  readonly metrics: RegionMetrics;
  readonly verifyIntervalMs: number;
  readonly keptChangesMax: number;
  readonly isFirstLeader: boolean;
  info(): RegionInfo;
  applied(): LogIndex;
  spareBytes(): number;
  note(event: RegionEvent, region: RegionId, reason: string): void;
}

/** The components that exist while this node leads a bootstrapped region. */
export class Leadership {
  readonly gate: RegionGate;
  readonly admission: WriteAdmission;
  readonly verifier: RegionVerifier;
  readonly readmission: Readmission;
  readonly retention: Retention;
  readonly #merge: StateMerge;
  readonly #deps: LeadershipDeps;
  readonly #access: RegionAccess;
  readonly #recovery: Recovery;
  readonly #secondLeaders: SecondLeaders;

  constructor(deps: LeadershipDeps) {
    const { info, note, links, streamer } = deps;
    const access = new RegionAccess(deps);
    this.#deps = deps;
    this.#access = access;
    this.#secondLeaders = new SecondLeaders(deps.clock);
    this.gate = new RegionGate({
      session: access.nonce(),
      info,
      call: (region, message) => links.call(region, message),
      take: (message) => streamer.request(message),
      holds: (region, seq) => this.#holds(region, seq),
      copying: (region) => this.retention.renew(region),
      changed: (contact, before) => this.#onChanged(contact, before),
    });
    this.#recovery = new Recovery({ access, gate: this.gate, info, note });
    this.#merge = new StateMerge({ access, clock: deps.clock, gate: this.gate, info, note });
    this.readmission = new Readmission(access, links);
    this.retention = new Retention({
      ...deps,
      isConnected: (region) => links.isConnected(region),
      reportOf: (region) => this.#contactOf(region)?.report,
    });
    this.admission = new WriteAdmission({
      ...deps,
      hasTimelines: () => info().history !== undefined,
      hasHeardAll: () => this.gate.contacts.length === peersOf(info()).length,
      begin: (failed) =>
        deps.propose({ op: "begin", nonce: access.nonce() }, ({ ok }) => ok || failed()),
    });
    this.verifier = new RegionVerifier({
      ...deps,
      access,
      intervalMs: deps.verifyIntervalMs,
      problemWith: (region) => this.problemWith(region),
      assertCompatible: (region) => this.#assertCompatible(region),
    });
  }

  get refusal(): ReplicationError | undefined {
    const found = this.ownProblem;
    return found && historyRefusal(found);
  }

  get ownProblem(): HealthProblem | undefined {
    const info = this.#deps.info();
    const { isSuspect } = this.gate;
    // A deposed leader also finds other regions ahead of it: they have its successor's changes.
    if (isSuspect && conditionOf(info) === "open" && !this.#deps.hasLease())
      return problem("leadership_uncertain", "this node may no longer lead its region");
    return ownHistoryProblem(info, isSuspect, this.#recovery.delay);
  }

  problemWith(region: RegionId): HistoryProblem | undefined {
    const contact = this.#secondLeaders.of(region) ?? this.#contactOf(region);
    return problemWith(this.#deps.info(), region, contact, this.#merge.delayWith(region));
  }

  advance(): void {
    this.admission.advance();
    this.#merge.advance();
    if (this.gate.isSuspect || conditionOf(this.#deps.info()) !== "open") this.#recovery.advance();
  }

  end(): void {
    this.#access.end();
  }

  async rejoin(from: RegionId | undefined, confirm: boolean): Promise<RegionRejoinResult> {
    return rejoin(this.#access, this.#deps.setAside, await this.#recovery.survey(), {
      from,
      confirm,
    });
  }

  /** Executes another region's query. */
  async respond(region: RegionId, query: PeerQuery): Promise<unknown> {
    if (query.kind === "report") return { turn: this.#merge.turn };
    if (query.kind === "readmit") return this.readmission.respond(region, query.region);
    if (query.kind === "pin") this.retention.hold(region);
    if (query.kind === "texts") this.retention.renew(region);
    if ("delta" in query) return readDelta(this.#access, query);
    if (query.kind !== "examine") return this.#access.local(query);
    await this.#assertCompatible(region);
    await this.verifier.settle(region, query.keys);
    return null;
  }

  async #assertCompatible(region: RegionId): Promise<void> {
    const { report } = await this.#access.request(region, { kind: "report" });
    await this.gate.check({ region, report });
    const found = this.problemWith(region);
    const reason = found ? diagnosisText(found) : this.ownProblem?.message;
    if (reason !== undefined) throw new ReplicationError("CONFLICT", reason);
  }

  async #holds(region: RegionId, seq: number): Promise<boolean> {
    const { regions, self } = this.#deps;
    const { texts } = await regions.changes(self, seq - 1, { countMax: 1, charsMax: 1 });
    return this.#access.remote(region, { kind: "holds", change: texts[0] as string });
  }

  #onChanged(contact: Contact, before: Contact | undefined): void {
    const { region, report, verdict } = contact;
    if (before !== undefined) this.#secondLeaders.replaced(before, contact);
    const isRecovering = report.condition !== "open";
    if (before !== undefined || isRecovering || verdict.conflict !== undefined)
      this.#deps.streamer.input({ kind: "peer_changed", region, isRecovering });
    this.advance();
  }

  #contactOf(region: RegionId): Contact | undefined {
    return this.gate.contacts.find((contact) => contact.region === region);
  }
}
