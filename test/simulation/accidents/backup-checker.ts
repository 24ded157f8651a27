import {
  BackupError,
  type Catalog,
  chooseHistory,
  type History,
  planRecovery,
  Repository,
  replay,
} from "../../../pkg/backup/index.ts";
import { MemoryBucket } from "../../support/backup/memory-bucket.ts";
import { areEqual, union, type Writes, without } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { openMemoryStore } from "./stores.ts";
import type { World } from "./world.ts";

const REPORT_MS = 90_000;

/** Checks the invariants of a backup by restoring it. No write of the workload deletes anything. */
export class BackupChecker {
  /** While two copies run, a restore may refuse to choose between them. */
  hasRunningClone = false;
  readonly #world: World;
  readonly #bucket: MemoryBucket;
  /** What a restore without options returned at the last check. */
  #current: Writes = new Set();
  /** What any such restore has returned. */
  #archived: Writes = new Set();
  /** Writes that an operator's restore has rolled back. Retention may delete them. */
  #rolledBack: Writes = new Set();

  constructor(world: World, bucket: MemoryBucket) {
    this.#world = world;
    this.#bucket = bucket;
  }

  /** Records that an operator has rolled the database back to this content. */
  recordRestore(content: Writes): void {
    this.#rolledBack = new Set(without(this.#world.ledger.acknowledged.keys(), content));
  }

  /** Requires that the backup has only grown since the last check. */
  async check(): Promise<void> {
    const world = this.#world;
    const frozen = new MemoryBucket();
    for (const [name, bytes] of this.#bucket.objects) frozen.objects.set(name, bytes);
    const repository = new Repository(frozen.connect(), undefined, world.random);
    const catalog = await repository.catalog();
    const isAmbiguous = this.hasRunningClone && asksForTimeline(catalog);
    if (isAmbiguous) world.tags.add("exception: a restore asks which running clone to use");
    this.#current = await this.#restore(repository, () =>
      isAmbiguous ? (catalog.histories[0] as History) : chooseHistory(catalog, "", {}),
    );
    this.#archived = union(this.#archived, this.#current);
    const superseded = without(this.#archived, union(this.#current, this.#rolledBack));
    if (superseded.length === 0) return;
    const all = await Promise.all(
      catalog.histories.map((one) => this.#restore(repository, () => one)),
    );
    const deleted = without(superseded, union(...all));
    if (deleted.length > 0) world.violate("destroyed", `the backup has lost ${deleted.join()}`);
    else if (!isAmbiguous)
      world.violate("unreported", `a restore no longer returns ${superseded.join()}`);
  }

  /** A restore that fails returns no writes. */
  async #restore(repository: Repository, choose: () => History): Promise<Writes> {
    const store = await openMemoryStore(this.#world.layout, new Map());
    try {
      const history = choose();
      await replay(planRecovery(history, history.end.index), repository, store.storage);
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      this.#world.trace?.(`RESTORE FAILS: ${error.message}`);
      return new Set();
    }
    const content = await store.content();
    const mixture = this.#world.ledger.findMixture(content, false);
    if (mixture !== undefined) this.#world.violate("mixture", `the backup has ${mixture}`);
    return content;
  }

  /** Requires that the node backs up all its writes. */
  async requireArchiving(machine: Machine): Promise<void> {
    const problem = await this.#await(
      machine,
      (state, isEqual) => state === "archiving" && isEqual,
    );
    if (problem !== undefined) this.#world.violate("not recovered", problem);
  }

  /** Requires that the node reports a failing backup, unless the backup equals its data. */
  async requireTruthfulStatus(machine: Machine): Promise<void> {
    if (await isOutdated(machine)) return this.check();
    const problem = await this.#await(machine, (state, isEqual) => state === "failing" || isEqual);
    if (problem !== undefined) this.#world.violate("unreported", problem);
  }

  #await(
    machine: Machine,
    isDone: (state: string | undefined, isEqual: boolean) => boolean,
  ): Promise<string | undefined> {
    return this.#world.waitOut(REPORT_MS, async () => {
      await this.#world.sleep(500);
      await this.check();
      const backup = (await machine.process?.replicator.health())?.backup;
      const content = await machine.content();
      if (isDone(backup?.state, areEqual(content, this.#current))) return undefined;
      return `the node has ${content.size} writes and the backup ${this.#current.size}; it is ${backup?.state}: ${backup?.error}`;
    });
  }
}

/** Whether the node refuses to start or to write, because its backup is newer. */
export async function isOutdated({ failure, process }: Machine): Promise<boolean> {
  if (process === undefined) return failure?.includes("is older than its backup") === true;
  const { problems = [] } = await process.replicator.health();
  return problems.some(({ code }) => code === "backup_not_owned");
}

function asksForTimeline(catalog: Catalog): boolean {
  try {
    chooseHistory(catalog, "", {});
    return false;
  } catch (error) {
    return error instanceof BackupError && error.message.includes("has forked");
  }
}
