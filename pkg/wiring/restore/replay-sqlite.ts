import { digestHash } from "../../backup/entry-codec.js";
import { batchesOf } from "../../backup/recovery/replay.js";
import { silentLogger } from "../../runtime/index.js";
import { threadProgram } from "../../runtime/node/threads.js";
import { SqliteMachine } from "../../sqlite/replica/machine.js";
import type { ApplicationContent } from "./stage-application.js";

export type SqliteContent = Omit<ApplicationContent, "position">;

/** Why a replay has stopped early. */
export type ReplayObstacle =
  /** Below format level 9, the log has the name of a transaction function instead of its statements. */
  | { readonly kind: "function"; readonly text: string }
  | { readonly kind: "digest"; readonly text: string };

interface ReplayHooks {
  onSnapshot?(machine: SqliteMachine): Promise<void>;
  onReplayed?(machine: SqliteMachine): Promise<void>;
}

/**
 * Replays a snapshot and a log of `openSqlite` into a new replica at `file`, without the application.
 * @throws StateMachineError if the snapshot is invalid, or an entry has another result than it had
 */
export async function replaySqlite(
  file: string,
  { snapshot, segments }: SqliteContent,
  { onSnapshot, onReplayed }: ReplayHooks = {},
): Promise<ReplayObstacle | undefined> {
  let called: string | undefined;
  // The machine would reject the call of an unknown function, and continue without its writes.
  const functions = new Proxy(
    {},
    {
      getOwnPropertyDescriptor(_, name) {
        called ??= String(name);
        return undefined;
      },
    },
  );
  const machine = await SqliteMachine.open({
    file,
    program: threadProgram("sqlite-worker", import.meta.url),
    functions,
    newestVersion: Number.MAX_SAFE_INTEGER,
    logger: silentLogger,
  });
  try {
    if (snapshot !== undefined) await machine.restore(snapshot.chunks(), snapshot.position);
    await onSnapshot?.(machine);
    for await (const { entries, digest } of segments?.() ?? []) {
      for (const batch of batchesOf(entries)) {
        await machine.applyBatch(batch).catch((error: unknown) => {
          if (called === undefined) throw error;
        });
        if (called === undefined) continue;
        const text = `the log calls the transaction function ${called}, which only the application can run`;
        return { kind: "function", text };
      }
      if (digest === undefined || digestHash(await machine.digest()) === digest) continue;
      const text = `at position ${entries.at(-1)?.index} the replayed state differs from what the leader had`;
      return { kind: "digest", text };
    }
    await onReplayed?.(machine);
    return undefined;
  } finally {
    await machine.close();
  }
}
