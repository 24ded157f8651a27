import { ScratchReplica } from "../../sqlite/replica/scratch-replica.ts";
import {
  type ReplayHooks,
  type ReplayObstacle,
  replaySqlite,
  type SqliteContent,
} from "./replay-sqlite.ts";

/** Replays a SQLite backup in the calling thread, into a file that the caller then deletes. */
export function trialReplay(
  file: string,
  content: SqliteContent,
  hooks: ReplayHooks<ScratchReplica>,
): Promise<ReplayObstacle | undefined> {
  return replaySqlite((onCall) => new ScratchReplica(file, onCall), content, hooks);
}
