import { digestHash } from "../../backup/entry-codec.ts";
import { batchesOf } from "../../backup/recovery/replay.ts";
import type { Awaitable, Position } from "../../base/index.ts";
import type { Digest, Entry } from "../../replication/ports/index.ts";
import type { ApplicationContent } from "./stage-application.ts";

export type SqliteContent = Omit<ApplicationContent, "position">;

/** Why a replay has stopped early. */
export type ReplayObstacle =
  /** Below format level 9, the log has the name of a transaction function instead of its statements. */
  | { readonly kind: "function"; readonly text: string }
  | { readonly kind: "digest"; readonly text: string };

interface Replica {
  restore(chunks: AsyncIterable<Uint8Array>, expected: Position): Promise<unknown>;
  applyBatch(entries: readonly Entry[]): Promise<unknown>;
  digest(): Promise<Digest>;
  close(): Awaitable<void>;
}

export interface ReplayHooks<R> {
  onSnapshot?(replica: R): Promise<void>;
  onReplayed?(replica: R): Promise<void>;
}

/**
 * Replays a snapshot and a log of `openSqlite` without the application, and closes the replica.
 * @param open - creates an empty replica that reports each call of a transaction function
 * @throws StateMachineError if the snapshot is invalid, or an entry has another result than it had
 */
export async function replaySqlite<R extends Replica>(
  open: (onCall: (name: string) => void) => Awaitable<R>,
  { snapshot, segments }: SqliteContent,
  { onSnapshot, onReplayed }: ReplayHooks<R> = {},
): Promise<ReplayObstacle | undefined> {
  let called: string | undefined;
  const replica = await open((name) => {
    called ??= name;
  });
  try {
    if (snapshot !== undefined) await replica.restore(snapshot.chunks(), snapshot.position);
    await onSnapshot?.(replica);
    for await (const { entries, digest } of segments?.() ?? []) {
      for (const batch of batchesOf(entries)) {
        await replica.applyBatch(batch).catch((error: unknown) => {
          if (called === undefined) throw error;
        });
        if (called === undefined) continue;
        const text = `the log calls the transaction function ${called}, which only the application can run`;
        return { kind: "function", text };
      }
      if (digest === undefined || digestHash(await replica.digest()) === digest) continue;
      const text = `at position ${entries.at(-1)?.index} the replayed state differs from what the leader had`;
      return { kind: "digest", text };
    }
    await onReplayed?.(replica);
    return undefined;
  } finally {
    await replica.close();
  }
}
