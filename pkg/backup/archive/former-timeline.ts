import { compareHistories, type History as LogHistory } from "../../replication/history/index.ts";
import { type Catalog, historyOf } from "../catalog.ts";
import { unlessUnreadable } from "../errors.ts";
import { handoverName } from "../names.ts";
import { HANDOVER_RULES } from "../ownership/core/rules.ts";
import type { ArchiverDeps } from "./archiver-deps.ts";
import { TimelineWriter } from "./timeline-writer.ts";

/** BK-21: uploads the last writes of a replaced owner to the timeline that it has lost. */
export class FormerTimeline {
  readonly #deps: ArchiverDeps;
  #writer: TimelineWriter | undefined;
  /** How far any history has this node's log. Unset before the listing. */
  #listed: { readonly index: number | undefined } | undefined;

  /** @param writer - that of the timeline, unless the node has restarted since */
  constructor(deps: ArchiverDeps, writer?: TimelineWriter) {
    this.#deps = deps;
    this.#writer = writer;
  }

  /** The last entry that is known to be in the backup; undefined if that is another database's. */
  get uploadedIndex(): number | undefined {
    return this.#writer?.archived.index ?? (this.#listed ? this.#listed.index : 0);
  }

  async complete(): Promise<void> {
    if (this.#writer === undefined && this.#listed === undefined) await this.#list();
    const { appliedIndex } = await this.#deps.source.status();
    if (this.#writer && appliedIndex > this.#writer.archived.index)
      await this.#writer.archive(true);
  }

  async #list(): Promise<void> {
    const catalog = await this.#deps.repository.catalog();
    const own = await this.#deps.source.history();
    const common = catalog.histories
      .map(({ log }) => compareHistories(own, log))
      .flatMap((relation) => (relation.kind === "foreign" ? [] : [relation.common]));
    const index = common.length > 0 ? Math.max(...common) : undefined;
    if ((index ?? 0) < own.last) this.#writer = await this.#reopen(catalog, own);
    this.#listed = { index };
  }

  async #reopen(catalog: Catalog, own: LogHistory): Promise<TimelineWriter | undefined> {
    const { claimant, repository, source } = this.#deps;
    const { timelines, histories, handovers } = catalog;
    const name = timelines.findLast(({ identity }) => identity?.claimant === claimant?.id);
    if (name === undefined) return undefined;
    const { log, end, snapshots } = historyOf(name, new Map(timelines.map((one) => [one.id, one])));
    const snapshot = snapshots.at(-1);
    const mayComplete = HANDOVER_RULES.mayComplete({
      isRequested: handovers.includes(handoverName(name.id, "requested")),
      isCurrent: name.id === histories[0]?.id,
      isPrefixOfLog: compareHistories(own, log).kind === "descendant",
    });
    if (!mayComplete || snapshot === undefined) return undefined;
    // A history has one key, which may have changed since.
    if (!(await unlessUnreadable(repository.readOrigin(snapshot.name)))) return undefined;
    const { term } = await source.status();
    return new TimelineWriter(this.#deps, { name, term, archived: end, snapshot, proofFrom: 0 });
  }
}
