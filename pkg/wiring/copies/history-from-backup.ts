import { toLogIndex } from "../../base/index.ts";
import { EMPTY_HISTORY, type History, historyUpTo } from "../../replication/history/index.ts";
import { lastWriteOf } from "../../replication/history/log-history.ts";
import type { LogView } from "../../wal/index.ts";
import type { Copies } from "./copy.ts";

/**
 * Returns the backup's history for a log that has lost its own, or else the empty history. Every
 * database uses the same terms, so the last write that both hold must be equal byte for byte.
 */
export async function historyFromBackup(log: LogView, { copies }: Copies): Promise<History> {
  const run = copies.findLast(({ kind, after }) => kind === "entries" && after < log.last.index);
  if (run?.read === undefined) return EMPTY_HISTORY;
  const end = toLogIndex(Math.min(run.history.last, log.last.index));
  const index = toLogIndex(lastWriteOf({ ...log, last: { ...log.last, index: end } }));
  if (index <= Math.max(run.after, log.base.index)) return EMPTY_HISTORY;
  const [own] = log.read(index, index, 1);
  for await (const {
    entries: [archived],
  } of run.read(index - 1, index)) {
    if (own?.kind !== "command" || archived?.term !== own.term) continue;
    if (Buffer.compare(own.payload, archived.payload) === 0) return historyUpTo(run.history, end);
  }
  return EMPTY_HISTORY;
}
