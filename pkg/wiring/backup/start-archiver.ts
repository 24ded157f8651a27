import { Archiver } from "../../backup/archive/archiver.ts";
import type { ArchiveSource, ObjectStore, RestoredFrom } from "../../backup/index.ts";
import { ClaimFile } from "../../backup/ownership/claim-file.ts";
import { Repository } from "../../backup/repository.ts";
import { rereadSecret } from "../../backup/stores/reread-secret.ts";
import type { Logger } from "../../runtime/index.ts";
import type { NodeSystem } from "../node-system.ts";
import { type BackupSetup, checkKey } from "./backup-setup.ts";

/** Plain data that can be sent to a worker thread. */
export interface ArchiverSetup {
  readonly backup: BackupSetup;
  /** The replication directory. */
  readonly directory: string;
  readonly modifiedAt: number;
  readonly restoredFrom: RestoredFrom | undefined;
  readonly runsUserCode: boolean;
  /** The node's disk id, if an instance on an empty disk may replace it. */
  readonly claimantId: string | undefined;
}

interface StartDeps extends Pick<NodeSystem, "clock" | "timers" | "random" | "fileSystem"> {
  readonly source: ArchiveSource;
  readonly store: ObjectStore;
  readonly logger: Logger;
}

export function startArchiver({ backup, ...setup }: ArchiverSetup, deps: StartDeps): Archiver {
  const file = new ClaimFile(deps.fileSystem, setup.directory, backup.location.url);
  const archiver = new Archiver({
    ...deps,
    ...backup,
    ...setup,
    repository: new Repository(deps.store, backup.encryptionKey, deps.random),
    readKey: () => checkKey(rereadSecret(backup.encryptionKeyFile)),
    claimant: setup.claimantId === undefined ? undefined : { id: setup.claimantId, file },
  });
  archiver.start();
  return archiver;
}
