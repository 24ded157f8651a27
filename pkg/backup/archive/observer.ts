import { compareHistories, type History as LogHistory } from "../../replication/history/index.ts";
import { describeFailure, isMissing, unlessUnreadable } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { listHeads, type ManifestHeader, readManifest, recentCatalog } from "../manifest.ts";
import { MANIFEST_NAME, parseName } from "../names.ts";
import type { Repository } from "../repository.ts";
import type { ArchiverDeps } from "./archiver-deps.ts";

const SAME_LOCATION = "all members need the same volume or bucket";

/** Reads the backup on a node that does not write it, but may have to after a failover. */
export class Observer {
  /** Why this node could not continue the backup, once two consecutive observations have failed. */
  warning: string | undefined;
  #hasFailed = false;
  /** The leader's timeline, and this node's origin and key, when the contents were last tested. */
  #tested: string | undefined;
  /** The last completion that was read, and the monotonic time at which it first was. */
  #newest: { readonly timeMs: number | undefined; readonly sinceMs: number } | undefined;

  /**
   * Returns when a leader of this node's log last completed the backup. A follower that is elected
   * during an outage of the store could not find that out any more. Never rejects.
   */
  async observe(deps: ArchiverDeps): Promise<number | undefined> {
    const { repository, source, readKey } = deps;
    let timeMs: number | undefined;
    try {
      const found = await unlessUnreadable(repository.withoutKey().readMetadata(MANIFEST_NAME));
      const header = found as ManifestHeader | undefined;
      const own = await source.history();
      timeMs = header && (await completionOf(repository, own, header));
      const key = readKey?.();
      const tested = `${header?.directory} ${own.origin?.id} ${key}`;
      if (tested !== this.#tested)
        await testContents(key ? repository.withKey(key) : repository, own);
      this.#tested = tested;
      this.#requireProgress(deps, timeMs);
      this.#hasFailed = false;
      this.warning = undefined;
    } catch (error) {
      if (this.#hasFailed)
        this.warning = `this node could not continue it after a failover: ${describeFailure(error)}`;
      this.#hasFailed = true;
    }
    return timeMs;
  }

  /** Detects a copy of the backup, to which not even an idle leader's head markers are added. */
  #requireProgress(
    { clock, schedule, repository }: ArchiverDeps,
    timeMs: number | undefined,
  ): void {
    const nowMs = clock.monotonicMs();
    if (timeMs === undefined || timeMs !== this.#newest?.timeMs)
      this.#newest = { timeMs, sinceMs: nowMs };
    else if (nowMs - this.#newest.sinceMs > schedule.intervalMs + BACKUP_LIMITS.stalledMs)
      throw new Error(
        `the leader's uploads do not arrive at ${repository.store.url}; ${SAME_LOCATION}`,
      );
  }
}

async function completionOf(
  repository: Repository,
  own: LogHistory,
  header: ManifestHeader,
): Promise<number | undefined> {
  if (!own.timelines.some(({ id }) => id === header.writer)) return undefined;
  const names = (await listHeads(repository, header)).map(({ name }) => name);
  return parseName(names.sort().at(-1) ?? "")?.timeMs;
}

/** @throws Error if the location is empty or another database's, or the newest snapshot has another key */
async function testContents(repository: Repository, own: LogHistory): Promise<void> {
  const { catalog } = await recentCatalog(repository, await readManifest(repository));
  if (catalog.timelines.length === 0)
    throw new Error(`${repository.store.url} is empty here; ${SAME_LOCATION}`);
  const [current] = catalog.histories;
  if (own.origin && current?.log.origin && compareHistories(own, current.log).kind === "foreign")
    throw new Error(`${repository.store.url} holds another database here; ${SAME_LOCATION}`);
  const name = current?.snapshots.at(-1)?.name;
  if (name === undefined) return;
  await repository.readMetadata(name).catch((error: unknown) => {
    // A summary may name an object that retention has deleted.
    if (!isMissing(error)) throw error;
  });
}
