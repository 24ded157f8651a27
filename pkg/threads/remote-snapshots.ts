import type { SnapshotReader, StateMachine } from "../replication/ports/index.ts";
import type { CallPort, Remote } from "./thread-calls.ts";

/** The calls that stream snapshots to another thread, one chunk at a time. */
export type SnapshotCalls = {
  snapshot(): Promise<{ id: number } & Pick<SnapshotReader, "position" | "sizeBytes">>;
  snapshotChunk(id: number): Promise<Uint8Array | undefined>;
  snapshotClose(id: number): Promise<void>;
};

/** The handlers for `openRemoteSnapshot`. Open snapshots are closed when `port` closes. */
export function snapshotHandlers(
  port: CallPort,
  source: Pick<StateMachine, "snapshot">,
): SnapshotCalls {
  const open = new Map<number, { reader: SnapshotReader; chunks: AsyncIterator<Uint8Array> }>();
  let lastId = 0;
  let isClosed = false;
  const snapshotClose = async (id: number): Promise<void> => {
    const snapshot = open.get(id);
    open.delete(id);
    await snapshot?.chunks.return?.();
    await snapshot?.reader.close();
  };
  port.on("close", () => {
    isClosed = true;
    for (const id of open.keys()) snapshotClose(id).catch(() => {});
  });
  return {
    snapshot: async () => {
      const reader = await source.snapshot();
      const id = ++lastId;
      open.set(id, { reader, chunks: reader.chunks()[Symbol.asyncIterator]() });
      if (isClosed) await snapshotClose(id);
      return { id, position: reader.position, sizeBytes: reader.sizeBytes };
    },
    snapshotChunk: async (id) => (await open.get(id)?.chunks.next())?.value,
    snapshotClose,
  };
}

export async function openRemoteSnapshot(
  remote: Pick<Remote<SnapshotCalls>, "call">,
): Promise<SnapshotReader> {
  const { id, position, sizeBytes } = await remote.call("snapshot", []);
  async function* chunks(): AsyncIterable<Uint8Array> {
    const next = () => remote.call("snapshotChunk", [id]);
    for (let chunk = await next(); chunk !== undefined; chunk = await next()) yield chunk;
  }
  return { position, sizeBytes, chunks, close: () => remote.call("snapshotClose", [id]) };
}
