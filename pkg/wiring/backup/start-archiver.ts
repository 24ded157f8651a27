import { Archiver } from "../../backup/archive/archiver.js";
import { TakeoverFile } from "../../backup/handover/takeover.js";
import type { ArchiveSource, ObjectStore, RestoredFrom } from "../../backup/index.js";
import { Repository } from "../../backup/repository.js";
import { rereadSecret } from "../../backup/stores/reread-secret.js";
import type { Logger } from "../../runtime/index.js";
import type { NodeSystem } from "../node-system.js";
import { type BackupSetup, checkKey } from "./backup-setup.js";

/** Plain data that can be sent to a worker thread. */
export interface ArchiverSetup {
  readonly backup: BackupSetup;
  /** The replication directory. */
  readonly directory: string;
  readonly modifiedAt: number;
  readonly restoredFrom: RestoredFrom | undefined;
  readonly runsUserCode: boolean;
  /** Whether an instance on an empty disk may replace this node. */
  readonly isReplaceable: boolean;
}

interface StartDeps extends Pick<NodeSystem, "clock" | "timers" | "random" | "fileSystem"> {
  readonly source: ArchiveSource;
  readonly store: ObjectStore;
  readonly logger: Logger;
}

export function startArchiver({ backup, ...setup }: ArchiverSetup, deps: StartDeps): Archiver {
  const takeoverFile = new TakeoverFile(deps.fileSystem, setup.directory, backup.location.url);
  const archiver = new Archiver({
    ...deps,
    ...backup,
    ...setup,
    repository: new Repository(deps.store, backup.encryptionKey, deps.random),
    readKey: () => checkKey(rereadSecret(backup.encryptionKeyFile)),
    takeoverFile: setup.isReplaceable ? takeoverFile : undefined,
  });
  archiver.start();
  return archiver;
}
