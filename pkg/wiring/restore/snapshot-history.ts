import type { Position } from "../../base/index.ts";
import {
  decodeHistory,
  HISTORY_ACTION,
  type History,
  historyUpTo,
  readStoredHistory,
} from "../../replication/history/index.ts";
import type { ReplicatorClient } from "../../replication/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";

const TIMEOUT_MS = 2_000;

/**
 * Returns the history of a store at `position` from the node's replication directory. The WAL is
 * not read, because a snapshot is also the way out of a corrupt one.
 */
export function storedHistoryAt(directory: string, position: Position): History {
  const log = { base: position, last: position, outline: () => ({ terms: [], configs: [] }) };
  const { history } = readStoredHistory({ fileSystem: nodeFileSystem(), directory, log });
  return historyUpTo(history, position.index);
}

/** Like `storedHistoryAt`, but prefers the running node's table: on a full disk the file is older. */
export async function runningHistoryAt(
  replicator: Pick<ReplicatorClient, "order">,
  directory: string,
  position: Position,
): Promise<History> {
  const applied = await replicator
    .order(HISTORY_ACTION, {}, { timeoutMs: TIMEOUT_MS })
    .then(decodeHistory)
    .catch(() => undefined);
  if (applied === undefined || applied.last < position.index)
    return storedHistoryAt(directory, position);
  return historyUpTo(applied, position.index);
}
