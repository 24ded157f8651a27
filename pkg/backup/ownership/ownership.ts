import { sh } from "../../base/shell.ts";
import type { History as LogHistory, Relation } from "../../replication/history/index.ts";
import { supersededSide } from "../../replication/history/supersession.ts";
import type { TimelineDeps } from "../archive/timeline-writer.ts";
import { type Catalog, type History, isUnused } from "../catalog.ts";
import { isEncrypted, KEY_REMEDY } from "../encryption.ts";
import type { Identity, RestoredFrom } from "../identity.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { type Manifest, type RecentCatalog, readManifest, recentCatalog } from "../manifest.ts";
import { type Contest, contestName } from "../names.ts";
import { isSibling } from "./contest.ts";
import { HANDOVER_RULES } from "./core/rules.ts";
import type { Claimant } from "./handover.ts";
import { readmissionOf, timelinesOf } from "./handover-records.ts";
import { isOutdated } from "./outdated.ts";
import { isRestoredFrom, relationTo } from "./relation.ts";
import { closeRequest, isRequested } from "./replacement.ts";
import { BACKUP_RULES, lastTermOf } from "./rules.ts";
import {
  classifyWriter,
  latestWriter,
  newRestores,
  nextTenure,
  type Right,
  restoreIds,
  tenureOf,
} from "./succession.ts";
import { readWriter, writeWriter } from "./writer-record.ts";

export interface OwnershipDeps extends TimelineDeps {
  readonly schedule: TimelineDeps["schedule"] & { readonly retentionMs: number };
  readonly restoredFrom: RestoredFrom | undefined;
  /** Set if an instance on an empty disk may replace this node. */
  readonly claimant?: Claimant | undefined;
}

/** The backup belongs to another history, or needs a key. The message names the remedy. */
export class NotOwner extends Error {
  readonly replaceWith: string | undefined;
  readonly isOutdated: boolean;
  override readonly name = "NotOwner";
  /**
   * @param replaceWith - the id for `backup replace`, if that is a remedy
   * @param isOutdated - whether the backup has newer entries of the node's own database
   */
  constructor(message: string, replaceWith?: string, isOutdated = false) {
    super(message);
    this.replaceWith = replaceWith;
    this.isOutdated = isOutdated;
  }
}

export interface Admission extends RecentCatalog {
  readonly manifest: Manifest | undefined;
  readonly right: Right;
  readonly identity: Identity;
}

/**
 * - `owner`: the writer may add snapshots and apply retention.
 * - `deposed`: it may only complete its log.
 * - `displaced`: its timeline has ended, and it must ask for admission again.
 */
export type Standing = "owner" | "deposed" | "displaced";

/**
 * A node's right to the backup during one term of leadership. The store has no locks, so two
 * writers can be admitted at once. Each therefore overwrites one object, and lists the backup again
 * when it finds that object changed.
 */
export class Ownership {
  readonly term: number;
  readonly #deps: OwnershipDeps;
  #identity: Identity | undefined;
  /** The timelines that were opened in this term. */
  readonly #timelines = new Set<string>();
  /** A right that lasts until a timeline has been opened with it. */
  #pending: "command" | "reclaim" | undefined;
  #isIncumbent = false;
  #hasYielded = false;
  #deposedAtMs: number | undefined;
  /** The last content of the writer object; null forces a listing. */
  #seen: string | null = null;
  #announcements = 0;
  #mustAnnounce = false;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #contest: Contest | undefined;

  constructor(deps: OwnershipDeps, term: number) {
    this.#deps = deps;
    this.term = term;
  }

  /**
   * BK-8: decides whether this node may open a timeline.
   * @param maySummarize - false to list the whole backup
   * @param hasClaim - whether the ownership state machine has already ruled out other instances
   * @throws NotOwner
   */
  async admit(maySummarize: boolean, hasClaim: boolean): Promise<Admission> {
    const { repository, source, origin, schedule, clock, restoredFrom, claimant } = this.#deps;
    this.#seen = await readWriter(repository);
    const stored = await readManifest(repository);
    // A listing from the manifest on would miss a later writer whose timeline sorts before it.
    const isCurrent = stored !== undefined && this.#seen > stored.directory;
    const manifest = maySummarize && isCurrent ? stored : stored && { ...stored, cursor: null };
    const { catalog, isSummarized } = await recentCatalog(repository, manifest);
    // BK-32: no right permits this, not even that of `backup replace`.
    if (!repository.isEncrypted && (await isEncrypted(catalog, repository)))
      throw new NotOwner(
        `this node's writes are not backed up, because the backup is encrypted, and no key is set. Restart the node after you ${KEY_REMEDY}`,
      );
    const history = await source.history();
    if (!hasClaim) await this.takeCommand(catalog);
    const right = this.#pending ?? (await this.#rightTo(catalog, history));
    const continues = right === "continuation" || (right === "vacancy" && history.last === 0);
    const found =
      claimant && !hasClaim && continues && readmissionOf(catalog, history, claimant.id);
    if (found && HANDOVER_RULES.hasSuccessor(found))
      await this.refuseReplaced(found.latest.id, true);
    const tenure = nextTenure({
      right,
      current: catalog.histories[0],
      latest: tenureOf(catalog),
      own: this.#identity?.tenure,
      restores: restoreIds(history, restoredFrom),
      nowMs: clock.wallMs(),
      hasClaim,
    });
    const latest = latestWriter(catalog)?.id ?? "";
    const fenced = [...catalog.identities].filter(([id]) => claimant !== undefined && id > latest);
    const generation = HANDOVER_RULES.generationAbove(
      tenure.generation,
      fenced.map(([, one]) => one.tenure.generation),
    );
    const identity: Identity = {
      clusterId: origin.clusterId,
      history,
      retentionMs: schedule.retentionMs,
      tenure: { ...tenure, generation },
      claimant: claimant?.id,
    };
    return { catalog, isSummarized, manifest, right, identity };
  }

  /** @returns whether `backup replace` has named this node */
  async takeCommand({ replacements }: Catalog): Promise<boolean> {
    const { repository, source, schedule } = this.#deps;
    for (const id of replacements) {
      if (!(await source.history()).timelines.some((one) => one.id === id)) continue;
      if (!(await isRequested(repository, id))) continue;
      this.#pending = "command";
      await closeRequest(repository, id, schedule.appendOnly);
    }
    return this.#pending === "command";
  }

  opened(timeline: string, { identity }: Admission): void {
    this.#timelines.add(timeline);
    this.#identity = identity;
    this.#pending = undefined;
    this.#hasYielded = false;
    this.#deposedAtMs = undefined;
    this.#contest = undefined;
    this.#mustAnnounce = true;
  }

  /** @throws NotOwner */
  async refuseReplaced(timeline: string, wasOwner: boolean): Promise<never> {
    const cause = `another instance has continued it in timeline ${timeline}`;
    if (wasOwner) return this.#refuse(cause, await this.#deps.source.history());
    // This node has acknowledged nothing, and `backup replace` would discard the owner's writes.
    throw new NotOwner(
      `${cause}, so this node's data is outdated. Stop this node, or start it on a new data directory to replace that instance. To use it as a copy, set another NORNICDB_BACKUP_URL`,
    );
  }

  async #rightTo(catalog: Catalog, own: LogHistory): Promise<Right> {
    const [current] = catalog.histories;
    if (current === undefined || catalog.timelines.every((one) => one.snapshots.length === 0))
      return "vacancy";
    if (this.#hasYielded) return this.#refuse("another running node has taken it over", own);
    if (this.#timelines.has(current.id)) return "continuation";
    const relation = await relationTo(current, own, this.#deps);
    if (BACKUP_RULES.isFailover(own, current.log, relation)) return "continuation";
    if (await this.#isRestored(catalog, own, relation)) return "restore";
    if (BACKUP_RULES.continuesOwner(relation)) return "continuation";
    const status = await this.#deps.source.status();
    // A successor that has uploaded no write yet would take its former leader for a copy.
    const isSucceeded =
      !status.isLeader && relation.kind !== "foreign" && lastTermOf(current.log) > this.term;
    if (!isSucceeded && catalog.histories.every(isUnused)) return "vacancy";
    if (isSibling(current, own, relation, status)) this.#beginContest(current.identity, own);
    const { restoredFrom } = this.#deps;
    return this.#refuse(describe(relation, current), own, isOutdated(own, catalog, restoredFrom));
  }

  async #isRestored(catalog: Catalog, own: LogHistory, relation: Relation): Promise<boolean> {
    const { restoredFrom } = this.#deps;
    const causes = newRestores(own, restoredFrom, catalog)
      .filter(({ first }) => first > relation.common)
      .map(({ cause }) => cause);
    if (relation.kind === "forked") return causes.length > 0;
    if (!causes.includes("restore")) return false;
    if (restoredFrom === undefined) return relation.kind !== "foreign";
    const origin = catalog.histories[0]?.log.origin;
    if (origin && origin.id === own.origin?.id) return true;
    for (const history of catalog.histories)
      if (await isRestoredFrom(history, restoredFrom, this.#deps)) return true;
    return false;
  }

  async #refuse(cause: string, own: LogHistory, outdated = false): Promise<never> {
    await this.#recordContest();
    const { url } = this.#deps.repository.store;
    const id = own.timelines.findLast((one) => one.id !== null)?.id;
    throw new NotOwner(
      `this node's writes are not backed up, because the backup belongs to another history: ${cause}. Set another NORNICDB_BACKUP_URL, or stop the node and run nornicctl restore --force (nornicctl doctor names the steps for other members), or make this node's data the current history: ${sh`nornicctl backup replace --from ${url} --with ${id ?? "TIMELINE"}`}`,
      id ?? undefined,
      outdated,
    );
  }

  /** Makes the next check list the backup. */
  recheck(): void {
    this.#seen = null;
  }

  /** BK-10: looks for a writer that was admitted after this one. */
  async check(timeline: string, intervalMs: number): Promise<Standing> {
    const { repository, clock } = this.#deps;
    if (!this.#mustAnnounce && clock.monotonicMs() < this.#checkedAtMs + intervalMs)
      return this.#deposedAtMs === undefined ? "owner" : "deposed";
    const found = await readWriter(repository);
    this.#checkedAtMs = clock.monotonicMs();
    if (found !== this.#seen) {
      const standing = await this.#standingIn(await repository.catalog(), timeline);
      if (standing !== "owner") return standing;
      this.#mustAnnounce = true;
    }
    this.#isIncumbent = true;
    this.#deposedAtMs = undefined;
    if (!this.#mustAnnounce) return "owner";
    this.#announcements += 1;
    const writer = `${timeline}/${this.#announcements}`;
    await writeWriter(repository, writer);
    this.#seen = writer;
    this.#mustAnnounce = false;
    return "owner";
  }

  async #standingIn(catalog: Catalog, timeline: string): Promise<Standing> {
    const { source, clock } = this.#deps;
    const own = this.#identity as Identity;
    const latest = latestWriter(catalog);
    // Objects of this timeline have been deleted, or an upload that seemed to fail has arrived.
    const isListed = catalog.timelines.some((one) => one.id === timeline && one.identity);
    if (latest === undefined || !isListed) return "displaced";
    if (latest.id === timeline) {
      if (!isOutlived(catalog, own)) return "owner";
      this.#hasYielded = true;
      return "displaced";
    }
    if (writerOf(latest.identity) === writerOf(own)) return "displaced";
    const { appliedIndex, isLeader, term } = await source.status();
    // HI-13: a recovery that has declared this node lost is no copy from which to reclaim.
    if (supersededSide({ ...own.history, last: appliedIndex }, latest.identity.history) === "own") {
      this.#hasYielded = true;
      return "displaced";
    }
    const other = classifyWriter(own, appliedIndex, latest.identity);
    if (term !== this.term || other !== "copy") {
      if (other === "predecessor" && isLeader) return "displaced";
      if (!isLeader || this.#deposedAtMs === undefined) this.#deposedAtMs = clock.monotonicMs();
      if (clock.monotonicMs() - this.#deposedAtMs < BACKUP_LIMITS.deposedMsMax) return "deposed";
    }
    const { tenure } = latest.identity;
    if (tenure.replacedAtMs === own.tenure.replacedAtMs && other !== "promoted")
      this.#beginContest(latest.identity, own.history);
    await this.#recordContest();
    const record = timelinesOf(catalog, (id) => id === timeline).find(({ isOwn }) => isOwn);
    const isReplaced = this.#deps.claimant && record && HANDOVER_RULES.mustYield(record);
    const isEntitled = this.#isIncumbent && other !== "promoted" && !isReplaced;
    if (isEntitled && BACKUP_RULES.mayReclaim(own.tenure, tenure)) this.#pending = "reclaim";
    else this.#hasYielded = true;
    return "displaced";
  }

  #beginContest(other: Identity | undefined, own: LogHistory): void {
    // If only one of the two was restored, the other is the original.
    if (other === undefined || lastRestoreTerm(other.history) !== lastRestoreTerm(own)) return;
    this.#contest ??= { replacedAtMs: other.tenure.replacedAtMs, timeMs: 0 };
  }

  /** BK-11: tells a later restore that two copies were running. */
  async #recordContest(): Promise<void> {
    const { repository, clock } = this.#deps;
    const previous = this.#contest;
    const timeMs = Math.floor(clock.wallMs());
    if (previous === undefined || timeMs - previous.timeMs < BACKUP_LIMITS.idleHeadMs) return;
    await repository.writePlain(contestName({ ...previous, timeMs }), {});
    this.#contest = { ...previous, timeMs };
    if (!this.#deps.schedule.appendOnly) await repository.store.delete(contestName(previous));
  }
}

const writerOf = ({ history }: Identity): string | null | undefined => history.timelines.at(-1)?.id;

function lastRestoreTerm({ timelines }: LogHistory): number | undefined {
  return timelines.findLast(({ cause }) => cause === "restore")?.term;
}

/** Whether a node of an earlier release has extended the history that this restore replaced. */
function isOutlived({ histories: [current] }: Catalog, { tenure }: Identity): boolean {
  const generation = current?.identity?.tenure.generation ?? 0;
  return tenure.provisionalAtMs !== null && generation < tenure.generation;
}

function describe({ kind, common }: Relation, { id, end }: History): string {
  const timeline = `timeline ${id} reaches position ${end.index}`;
  if (kind === "foreign")
    return `${timeline} and is foreign to this node, which has another database or lost its data`;
  if (kind === "forked") return `${timeline}, and this node forked from it after ${common}`;
  return `${timeline}, but this node has only reached ${common}, as on an empty or older disk`;
}
