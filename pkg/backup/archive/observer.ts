import { describeFailure, isMissing, unlessUnreadable } from "../errors.js";
import { listHeads, type ManifestHeader, readManifest, recentCatalog } from "../manifest.js";
import { MANIFEST_NAME, parseName } from "../names.js";
import type { Repository } from "../repository.js";
import type { ArchiverDeps } from "./archiver-deps.js";

/** Reads the backup on a node that does not write it, but may have to after a failover. */
export class Observer {
  /** Why this node could not continue the backup, once two consecutive observations have failed. */
  warning: string | undefined;
  #hasFailed = false;
  /** The leader's timeline and this node's key when the key was last tested. */
  #tested: string | undefined;

  /**
   * Returns when a leader of this node's log last completed the backup. A follower that is elected
   * during an outage of the store could not find that out any more. Never rejects.
   */
  async observe(deps: ArchiverDeps): Promise<number | undefined> {
    const { repository, readKey } = deps;
    let timeMs: number | undefined;
    try {
      const found = await unlessUnreadable(repository.withoutKey().readMetadata(MANIFEST_NAME));
      const header = found as ManifestHeader | undefined;
      timeMs = header && (await completionOf(deps, header));
      const key = readKey?.();
      const tested = `${header?.directory} ${key}`;
      if (tested !== this.#tested) await testKey(key ? repository.withKey(key) : repository);
      this.#tested = tested;
      this.#hasFailed = false;
      this.warning = undefined;
    } catch (error) {
      if (this.#hasFailed)
        this.warning = `this node could not continue it after a failover: ${describeFailure(error)}`;
      this.#hasFailed = true;
    }
    return timeMs;
  }
}

async function completionOf(
  { repository, source }: ArchiverDeps,
  header: ManifestHeader,
): Promise<number | undefined> {
  if (!(await source.history()).timelines.some(({ id }) => id === header.writer)) return undefined;
  const names = (await listHeads(repository, header)).map(({ name }) => name);
  return parseName(names.sort().at(-1) ?? "")?.timeMs;
}

/** @throws Error if the location is empty, or the newest snapshot has another key */
async function testKey(repository: Repository): Promise<void> {
  const { catalog } = await recentCatalog(repository, await readManifest(repository));
  if (catalog.timelines.length === 0)
    throw new Error(
      `${repository.store.url} is empty here; all members need the same volume or bucket`,
    );
  const name = catalog.histories[0]?.snapshots.at(-1)?.name;
  if (name === undefined) return;
  await repository.readMetadata(name).catch((error: unknown) => {
    // A summary may name an object that retention has deleted.
    if (!isMissing(error)) throw error;
  });
}
