import type { RegionId } from "../../../base/index.ts";
import { NO_NONCE, type RegionInfo, streamOf, type Vector } from "../../ports/index.ts";
import { type ChangesMessage, type ChangesResponse, includes, seqOf } from "../core/index.ts";
import type { RegionReply } from "../links.ts";
import { conflictOf, forkedVerdict, judge, type Side, type Verdict } from "./judge.ts";
import {
  conditionOf,
  type HistoryReport,
  isIsolated,
  peersOf,
  reportOf,
  withoutOldTimelines,
} from "./report.ts";
import { REGION_HISTORY_RULES as RULES } from "./rules.ts";

export interface RegionGateDeps {
  readonly session: string;
  info(): RegionInfo;
  call(region: RegionId, message: ChangesMessage): Promise<RegionReply>;
  take(message: ChangesMessage): Promise<ChangesResponse>;
  /** Whether the region's content is consistent with having this region's change `seq`. */
  holds(region: RegionId, seq: number): Promise<boolean>;
  /** Called with each report of a region that is applying a copy or a large merge. */
  copying?(region: RegionId): void;
  /** Called when the region's leader, condition or verdict has changed. */
  changed(contact: Contact, before: Contact | undefined): void;
}

/** Another region's latest report, and the verdict on it. */
export interface Contact extends Side {
  readonly verdict: Verdict;
}

/** A request whose changes the polled state may not show yet. */
interface Admitted extends Side {
  /** The version vector of the response; undefined until there is one. */
  applied?: Vector;
}

const REFUSED: ChangesResponse = { kind: "refused", reason: "history" };
const FAILED: ChangesResponse = { kind: "failed" };

/**
 * MR-61: stands between the links and the streaming core for one leadership. The core compares
 * bare sequence numbers, so it sees only messages from regions in which they mean the same changes.
 */
export class RegionGate {
  readonly #deps: RegionGateDeps;
  readonly #contacts = new Map<RegionId, Contact>();
  /** The regions that have been found compatible during this leadership. */
  readonly #confirmed = new Set<RegionId>();
  /** The regions that were open and had no changes at some time during this leadership. */
  readonly #seenEmpty = new Set<RegionId>();
  readonly #admitted = new Set<Admitted>();
  #serial = 0;

  constructor(deps: RegionGateDeps) {
    this.#deps = deps;
  }

  /** The contacts with the regions that were not given up. */
  get contacts(): readonly Contact[] {
    return peersOf(this.#deps.info()).flatMap((region) => this.#contacts.get(region) ?? []);
  }

  /** Whether a report has shown that this region must not write. */
  get isSuspect(): boolean {
    for (const { region, verdict } of this.#contacts.values())
      if (verdict.own !== "intact" && !this.#deps.info().lost.has(region)) return true;
    return false;
  }

  /** Whether a report has shown that this region or another has to merge. */
  get isSplit(): boolean {
    for (const { verdict } of this.#contacts.values()) if (verdict.split !== undefined) return true;
    return false;
  }

  /** Discards the verdicts, after a fork was resolved. */
  forget(): void {
    this.#contacts.clear();
    this.#admitted.clear();
  }

  reportFor(region: RegionId, isComplete = false): HistoryReport {
    const info = this.#deps.info();
    this.#serial += 1;
    const known: Vector = info.known.get(region) ?? new Map();
    const complete = reportOf(info, this.#deps.session, this.#serial, known);
    // Nothing is retained for a region that was given up, so the floor says nothing about it.
    if (info.lost.has(region)) return { ...complete, floor: new Map() };
    return isComplete || !includes(known, info.floor) ? complete : withoutOldTimelines(complete);
  }

  async send(region: RegionId, message: ChangesMessage): Promise<ChangesResponse> {
    const { info, call } = this.#deps;
    const isCutOff = isIsolated(conditionOf(info()));
    const sent = isCutOff ? { ...message, contains: new Map(), runs: [] } : message;
    const { answer, history: report } = await call(region, sent);
    if (report === undefined) return isCutOff && "have" in answer ? REFUSED : answer;
    const { conflict, own } = (await this.check({ region, report })).verdict;
    const isRefused = conflict !== undefined || own === "rewound" || isIsolated(report.condition);
    return isRefused || isCutOff ? REFUSED : answer;
  }

  async take(message: ChangesMessage, report: HistoryReport | undefined): Promise<ChangesResponse> {
    const { info, take } = this.#deps;
    if (report === undefined) return FAILED;
    const side = { region: message.from, report };
    if (this.#isDoubtful(side)) return FAILED;
    const { conflict, own, split } = this.#hear(side, false).verdict;
    const isOpen = own === "intact" && conditionOf(info()) === "open" && !split?.isStale;
    if (conflict !== undefined || !isOpen || isIsolated(report.condition)) return REFUSED;
    if (info().history !== undefined) return this.#admit(side, message);
    return report.hasTimelines && message.runs.length > 0 ? FAILED : take(message);
  }

  /** Judges the report in a response. */
  async check(side: Side): Promise<Contact> {
    const { info, holds } = this.#deps;
    const seq = seqOf(side.report.have, info().self);
    return this.#hear(side, this.#isDoubtful(side) && !(await holds(side.region, seq)));
  }

  /** Records the verdict, unless a later report has overtaken this one. */
  #hear(side: Side, isForked: boolean): Contact {
    const { region, report } = side;
    const verdict = isForked ? forkedVerdict(this.#deps.info().self) : this.#judge(side);
    const contact = { region, report, verdict };
    const before = this.#contacts.get(region);
    if (before?.report.session === report.session && before.report.serial > report.serial)
      return contact;
    this.#contacts.set(region, contact);
    if (report.condition === "copying") this.#deps.copying?.(region);
    if (verdict.own === "intact" && verdict.conflict === undefined) this.#confirmed.add(region);
    if (before === undefined || !isSame(before, contact)) this.#deps.changed(contact, before);
    return contact;
  }

  #judge(side: Side): Verdict {
    // The history of a region that is copying is about to be replaced.
    if (side.report.condition === "copying") return { own: "intact" };
    const info = this.#deps.info();
    const report = reportOf(info);
    if (side.report.have.size === 0 && side.report.condition === "open")
      this.#seenEmpty.add(side.region);
    const wereBothEmpty = report.condition === "open" && this.#seenEmpty.has(side.region);
    const verdict = judge({ region: info.self, report }, side, wereBothEmpty);
    const wasReplaced = verdict.own === "stranger" && this.#confirmed.has(side.region);
    return wasReplaced ? { ...verdict, own: "intact" } : verdict;
  }

  /** Two clones may both continue the applied state, so requests in flight must agree too. */
  async #admit(side: Side, message: ChangesMessage): Promise<ChangesResponse> {
    const { info, take } = this.#deps;
    for (const other of this.#admitted) {
      if (other.applied !== undefined && includes(info().have, other.applied))
        this.#admitted.delete(other);
      else if (other.report.session !== side.report.session && conflictOf(side, other))
        return FAILED;
    }
    const admitted: Admitted = { ...side };
    this.#admitted.add(admitted);
    const answer = await take({ ...message, streams: side.report.streams });
    admitted.applied = "have" in answer ? answer.have : new Map();
    return answer;
  }

  /** Whether the peer claims a change that has no nonce, and that no region has acknowledged. */
  #isDoubtful({ region, report }: Side): boolean {
    if (this.#confirmed.has(region)) return false;
    const info = this.#deps.info();
    if (isIsolated(conditionOf(info)) || report.condition === "copying") return false;
    const { self, have, floor, known, history } = info;
    const seq = seqOf(report.have, self);
    const { timelines } = streamOf(history?.streams ?? [], self);
    const nonce = timelines.findLast(([first]) => first <= seq)?.[1];
    const acknowledged = Math.max(...[floor, ...known.values()].map((one) => seqOf(one, self)));
    return nonce === NO_NONCE && seq <= seqOf(have, self) && RULES.isDoubtful(seq, acknowledged);
  }
}

function isSame(a: Contact, b: Contact): boolean {
  return (
    a.report.session === b.report.session &&
    a.report.condition === b.report.condition &&
    a.verdict.own === b.verdict.own &&
    a.verdict.conflict?.origin === b.verdict.conflict?.origin
  );
}
