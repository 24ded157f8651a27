import type { SegmentContent } from "../../backup/repository.ts";
import { decodeAbort, toAborted } from "../../replication/abort/abort-entry.ts";
import type { HistoryLocation } from "../../replication/history/history-file.ts";
import { OutcomeFiles } from "../../replication/outcomes/outcome-files.ts";
import { outcomeKey } from "../../replication/outcomes/outcome-log.ts";
import { SkipList } from "../../replication/skip/skip-list.ts";
import type { LogView } from "../../wal/index.ts";

/**
 * Reads a stopped node's entries as its archiver would have uploaded them: skipped and aborted
 * commands are replaced, and each command has the outcome that its client received.
 */
export async function* logSegments(
  { fileSystem, directory }: HistoryLocation,
  fragments: readonly LogView[],
  after: number,
  upTo: number,
): AsyncGenerator<SegmentContent> {
  const skips = new SkipList(fileSystem, directory);
  const outcomes = new OutcomeFiles(fileSystem, directory);
  const aborts = new Map<number, string>();
  for (const batch of batchesAfter(fragments, after))
    for (const { index, reason } of batch.flatMap((entry) => decodeAbort(entry) ?? []))
      if (!aborts.has(index)) aborts.set(index, reason);
  for (const batch of batchesAfter(fragments, after)) {
    const due = skips.filter(batch.filter(({ index }) => index <= upTo)).map((entry) => {
      const reason = aborts.get(entry.index);
      return reason === undefined ? entry : toAborted(entry, reason);
    });
    if (due.length === 0) return;
    const known = outcomes.lookUp(due.map(outcomeKey));
    const entries = due.map((entry, at) => ({ ...entry, outcome: known[at] }));
    for (const term of new Set(entries.map((entry) => entry.term)))
      yield { entries: entries.filter((entry) => entry.term === term), digest: undefined };
  }
}

function* batchesAfter(
  fragments: readonly LogView[],
  index: number,
): ReturnType<LogView["batchesAfter"]> {
  for (const fragment of fragments) yield* fragment.batchesAfter(index);
}
