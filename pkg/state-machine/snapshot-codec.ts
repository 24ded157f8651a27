import { StateMachineError } from "../replication/ports/index.ts";
import { decodeSnapshot, encodeSnapshot } from "../replication/snapshot/container.ts";
import { type MachineImage, splitImage } from "./machine-state.ts";

/** The format identifier that a snapshot's manifest records for the snapshot's body. */
const BODY_FORMAT = "state-machine-1";

export interface SnapshotOrigin {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly createdAt: number;
}

/**
 * Encodes an in-memory snapshot in the checksummed container format, which is used both on disk and
 * for transfer between nodes. The returned chunks share the input's memory.
 */
export async function encodeImage(
  { position, body }: MachineImage,
  origin: SnapshotOrigin,
): Promise<readonly Uint8Array[]> {
  const manifest = { ...origin, position, storage: BODY_FORMAT };
  return collect(encodeSnapshot(manifest, toStream(body)));
}

/** @throws StateMachineError `SNAPSHOT_INVALID` */
export async function decodeImage(source: AsyncIterable<Uint8Array>): Promise<MachineImage> {
  const { manifest, chunks } = await decodeSnapshot(source);
  if (manifest.storage !== BODY_FORMAT) {
    const message = `the snapshot has format ${manifest.storage}, but this state machine reads ${BODY_FORMAT}`;
    throw new StateMachineError("SNAPSHOT_INVALID", message);
  }
  return splitImage(manifest.position, Buffer.concat(await collect(chunks())));
}

export async function* toStream(parts: Iterable<Uint8Array>): AsyncIterable<Uint8Array> {
  yield* parts;
}

export function totalBytes(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}

async function collect(stream: AsyncIterable<Uint8Array>): Promise<Uint8Array[]> {
  const parts: Uint8Array[] = [];
  for await (const part of stream) parts.push(part);
  return parts;
}
