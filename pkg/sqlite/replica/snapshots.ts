import { type SnapshotReader, StateMachineError } from "../../replication/ports/index.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import {
  FileSnapshots,
  type FileSnapshotsDeps,
} from "../../state-machine/sqlite-file/file-snapshots.ts";
import type { PinnedSnapshot } from "../../state-machine/sqlite-file/pinned-snapshot.ts";
import { type Connection, connect } from "../file/connection.ts";
import { temporaryFile, toStorageError } from "../file/files.ts";
import { readMetadata } from "../file/metadata.ts";

type Options = Pick<FileSnapshotsDeps<Connection>, "reserveBytes" | "onWalReleased">;

/** The snapshots of a replica are its pages: `VACUUM INTO` may renumber rowids. */
export class ReplicaSnapshots extends FileSnapshots<Connection> {
  readonly #file: string;

  constructor(file: string, options: Options = {}) {
    super({
      ...options,
      path: file,
      timers: systemTimers,
      connect: () => connect(file, "read"),
      temporaryPath: () => temporaryFile(file),
    });
    this.#file = file;
  }

  async take(
    findCorruption: (signal: AbortSignal) => Promise<string | undefined>,
  ): Promise<SnapshotReader> {
    let pinned: PinnedSnapshot<Connection> | undefined;
    try {
      pinned = this.pin();
      return await pinned.open(readMetadata(pinned.connection).position, async (signal) => {
        const corruption = await findCorruption(signal);
        if (corruption !== undefined) throw new StateMachineError("STORAGE_DAMAGED", corruption);
      });
    } catch (error) {
      await pinned?.close();
      throw toStorageError(error, this.#file);
    }
  }
}
