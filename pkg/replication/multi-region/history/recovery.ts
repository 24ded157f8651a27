import type { RegionId } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import {
  FORK_MARK,
  type RegionInfo,
  type RegionRecovery,
  streamOf,
  type Vector,
} from "../../ports/index.ts";
import { byCommand, type Diagnosis, type Remedy } from "../../problem.ts";
import { includes, seqOf } from "../core/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import type { RegionEvent } from "../notes.ts";
import { RefusedError } from "../refusals.ts";
import type { RegionAccess } from "../region-access.ts";
import { copyContent } from "./copy.ts";
import type { Contact, RegionGate } from "./gate.ts";
import { conflictOf, isMergeableFork } from "./judge.ts";
import { conditionOf, forkedFrom, peersOf, reportOf } from "./report.ts";
import { REGION_HISTORY_RULES as RULES } from "./rules.ts";

export interface RecoveryDeps {
  readonly access: RegionAccess;
  readonly gate: RegionGate;
  /** The region's metadata at the last poll, on which the gate's verdicts rest. */
  info(): RegionInfo;
  note(event: RegionEvent, region: RegionId, reason: string): void;
}

const { recoveryRetryMs, copyNoticeMs, callMsMax } = REGION_STREAM_LIMITS;
const BEHIND: RegionRecovery = { phase: "behind", from: null };

/**
 * MR-62 to MR-65: commits the gate's verdicts, and brings a region that is behind up to date. Each
 * step starts from the replicated state, so any leader can continue. A deposed leader may see
 * changes that it lacks, but cannot commit its verdict.
 */
export class Recovery {
  readonly #deps: RecoveryDeps;
  #isRunning = false;
  #delay: Diagnosis | undefined;

  constructor(deps: RecoveryDeps) {
    this.#deps = deps;
  }

  /** Why the last step failed. */
  get delay(): Diagnosis | undefined {
    return this.#delay;
  }

  /** Runs the next step, unless one is running. */
  advance(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#step()
      .then(
        () => undefined,
        (error: Error) => ({
          cause: error.message,
          remedy: error instanceof RecoveryBlocked ? error.remedy : undefined,
        }),
      )
      .then(async (delay) => {
        this.#delay = delay;
        await this.#deps.access.pause(recoveryRetryMs);
        this.#isRunning = false;
      });
  }

  /** Fetches the complete reports of all other regions: any of them may hold the newest changes. */
  survey(): Promise<readonly Contact[]> {
    const { access, gate, info } = this.#deps;
    return Promise.all(
      peersOf(info()).map(async (region) => {
        const { report } = await access
          .request(region, { kind: "report" })
          .catch((error: Error) => {
            if (error.cause instanceof RefusedError) throw error;
            error.message += `; start it, or if it is lost, run ${sh`nornicctl region give-up ${region}`}`;
            throw error;
          });
        return gate.check({ region, report });
      }),
    );
  }

  async #step(): Promise<void> {
    const { access, gate, note } = this.#deps;
    const info = await access.info();
    const condition = conditionOf(info);
    if (condition !== conditionOf(this.#deps.info()) || info.history?.merge?.state) return;
    if (condition === "copying") return this.#copy(info, await this.survey());
    if (condition === "behind") return this.#catchUp(info);
    const forked = gate.contacts.find(
      ({ region, verdict }) => verdict.own === "forked" && !info.forks?.has(region),
    );
    if (forked !== undefined) return this.#mark(info, forked);
    if (info.history === undefined) throw new Error("it waits for format level 8");
    if (condition === "forked") return this.#unmarkIfResolved(info);
    const ahead = gate.contacts.find(({ verdict }) => verdict.own !== "intact");
    if (ahead === undefined) return;
    await access.write({ op: "recovery", recovery: BEHIND, unmark: false });
    note("region_is_ahead", ahead.region, positionsText(info, ahead));
  }

  async #mark(info: RegionInfo, contact: Contact): Promise<void> {
    const { access, note } = this.#deps;
    const contains = new Map([[FORK_MARK, Number.parseInt(access.nonce(), 16)]]);
    await access.write({ op: "receive", from: contact.region, upTo: 0, contains, texts: [] });
    note("region_forked", contact.region, positionsText(info, contact));
  }

  /** A fork ends if the other side has copied this one, this side never wrote, or both can merge. */
  async #unmarkIfResolved(info: RegionInfo): Promise<void> {
    const { access, gate } = this.#deps;
    const isResolved = (region: RegionId): boolean =>
      gate.contacts.some(
        (one) =>
          one.region === region &&
          (one.report.resolved.includes(info.forks?.get(region) ?? 0) ||
            isMergeableFork({ region: info.self, report: reportOf(info) }, one)),
      );
    if (seqOf(info.have, info.self) > 0 && !forkedFrom(info).every(isResolved)) return;
    await access.write({ op: "recovery", recovery: BEHIND, unmark: true });
    gate.forget();
  }

  async #catchUp(info: RegionInfo): Promise<void> {
    const { access, note } = this.#deps;
    const contacts = await this.survey();
    const forked = contacts.find((contact) => mayHaveForked(info, contact));
    // After a rejoin, a third region may still hold the branch that was discarded.
    const ally = contacts.find((contact) => hasSameStream(info, contact));
    if (forked?.verdict.own === "forked" && ally !== undefined) throw conflictWith(forked);
    if (forked !== undefined) return this.#mark(info, forked);
    if (contacts.some(({ verdict }) => verdict.own !== "intact")) return this.#copy(info, contacts);
    await access.write({ op: "recovery", recovery: null, unmark: false });
    note("region_recovered", info.self, "its history agrees with that of the other regions");
  }

  async #copy(info: RegionInfo, contacts: readonly Contact[]): Promise<void> {
    const { access, note } = this.#deps;
    const from = info.history?.recovery?.from ?? null;
    const source =
      from === null ? chooseSource(info, contacts) : contacts.find(({ region }) => region === from);
    const rival = contacts.find(({ verdict }) => verdict.conflict !== undefined);
    if (source === undefined && rival !== undefined) throw conflictWith(rival);
    if (source === undefined) {
      const rejoin = { name: "region rejoin", args: [], isConditional: true };
      const remedy = byCommand(rejoin, (line) => `if that persists, run ${line}`);
      throw new RecoveryBlocked("no region has all its changes yet", remedy);
    }
    const pin = access.nonce();
    const state = await access.remote(source.region, { kind: "pin", region: info.self, pin });
    await this.#awaitSpread(source, new Map(state.have));
    const latest = await access.info();
    if (latest.history?.recovery?.from !== from) return;
    if (from === null && !RULES.losesNothing(latest.have, new Map(state.have))) return;
    this.#delay = undefined;
    await access.write({ op: "recovery", recovery: { phase: "copying", from }, unmark: false });
    await access.pause(copyNoticeMs);
    const written = await copyContent(access, source.region, pin);
    if ((await access.info()).history?.recovery?.from !== from) return;
    await access.write({ op: "copied", from: source.region, state, nonce: access.nonce() });
    note("region_copied", source.region, `${written} entities differed`);
  }

  /** A copy retains no changes, so the source's other peers must have all of them first. */
  async #awaitSpread(source: Contact, pinned: Vector): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += recoveryRetryMs) {
      const contacts = await this.survey();
      if (!contacts.some(({ report }) => report.session === source.report.session))
        throw new Error(`the leader of region "${source.region}" changed`);
      const lagging = contacts.find(
        (other) =>
          other.report.condition === "open" &&
          conflictOf(source, other) === undefined &&
          !includes(other.report.have, pinned),
      );
      // A forked source sends nothing, so its peers have to copy it too.
      if (lagging === undefined || source.report.condition === "forked") return;
      if (waitedMs >= callMsMax)
        throw new Error(`region "${lagging.region}" lacks changes that "${source.region}" has`);
      await this.#deps.access.pause(recoveryRetryMs);
    }
  }
}

/** A step that cannot succeed until an operator acts. */
class RecoveryBlocked extends Error {
  readonly remedy: Remedy;

  constructor(cause: string, remedy: Remedy) {
    super(cause);
    this.remedy = remedy;
  }
}

function conflictWith({ region }: Contact): RecoveryBlocked {
  const rejoin = { name: "region rejoin", args: ["--from", region] };
  const remedy = byCommand(rejoin, (line) => `to see what each side would lose, run ${line}`);
  return new RecoveryBlocked(`region "${region}" holds another history`, remedy);
}

function hasSameStream({ self, have }: RegionInfo, { verdict, report }: Contact): boolean {
  return verdict.conflict === undefined && seqOf(report.have, self) === seqOf(have, self);
}

function mayHaveForked({ self, have, history }: RegionInfo, { verdict, report }: Contact): boolean {
  if (verdict.own !== "rewound") return verdict.own === "forked";
  const own = streamOf(history?.streams ?? [], self);
  return !RULES.isProvenPrefix(own, seqOf(have, self), streamOf(report.streams, self));
}

/** Of the regions that are ahead and contain this one, the one with most of this region's changes. */
function chooseSource(info: RegionInfo, contacts: readonly Contact[]): Contact | undefined {
  const { self, have } = info;
  const isCopying = conditionOf(info) === "copying";
  return contacts
    .filter(
      ({ verdict }) => verdict.conflict === undefined && (isCopying || verdict.own !== "intact"),
    )
    .filter(({ report }) => report.condition === "open" && RULES.losesNothing(have, report.have))
    .sort((a, b) => seqOf(b.report.have, self) - seqOf(a.report.have, self))[0];
}

function positionsText({ have }: RegionInfo, { report }: Contact): string {
  const text = (vector: Vector): string =>
    [...vector].map(([origin, seq]) => `${origin}:${seq}`).join(", ") || "no changes";
  return `it has ${text(report.have)}; this region has ${text(have)}`;
}
