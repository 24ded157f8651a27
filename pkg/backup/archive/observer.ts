import { unlessUnreadable } from "../errors.js";
import { listHeads, type ManifestHeader } from "../manifest.js";
import { MANIFEST_NAME, parseName } from "../names.js";
import type { TimelineDeps } from "./timeline-writer.js";

/**
 * When a leader of this node's log last completed the backup. A follower that is elected during an
 * outage of the store could not find that out any more.
 */
export async function observeCompletion({
  repository,
  source,
}: TimelineDeps): Promise<number | undefined> {
  const found = await unlessUnreadable(repository.withoutKey().readMetadata(MANIFEST_NAME));
  if (found === undefined) return undefined;
  const header = found as ManifestHeader;
  if (!(await source.history()).timelines.some(({ id }) => id === header.writer)) return undefined;
  const names = (await listHeads(repository, header)).map(({ name }) => name);
  return parseName(names.sort().at(-1) ?? "")?.timeMs;
}
