import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { BackupError } from "../../../../pkg/backup/errors.ts";
import type { Repository } from "../../../../pkg/backup/index.ts";
import type { RecoveryPlan } from "../../../../pkg/backup/recovery/plan.ts";
import { originOf } from "../../../../pkg/backup/recovery/replay.ts";
import { type Digest, StateMachineError } from "../../../../pkg/replication/ports/index.ts";
import { backupContent } from "../../../../pkg/wiring/restore/stage-application.ts";
import { trialReplay } from "../../../../pkg/wiring/restore/trial-replay.ts";
import type { Io } from "../../io.ts";
import { withTemporaryDirectory } from "./open-backup.ts";

/** The other codes describe this machine, not the backup. */
const DEFECTS = ["STORAGE_DAMAGED", "SNAPSHOT_INVALID"];

/**
 * Replays one plan of a SQLite backup as a restore would, and checks the resulting file.
 * @param expected - the digest that replaying the log up to the plan's snapshot has produced
 * @returns the digest at the plan's end, or why its log cannot be replayed without the application
 */
export async function verifySqlite(
  plan: RecoveryPlan,
  repository: Repository,
  expected: Digest | undefined,
  io: Io,
): Promise<{ readonly digest?: Digest | undefined; readonly obstacle?: string | undefined }> {
  const invalid = (problem: string): BackupError =>
    new BackupError(
      "BACKUP_CORRUPT",
      `restoring from the backup object ${plan.snapshot.name}: ${problem}`,
      "run nornicctl verify on the node, and restart the leader, which uploads a snapshot; then run nornicctl backup verify --latest",
    );
  // A snapshot that follows a write by another program is meant to differ from the log.
  const { isRedundant, sizeBytes } = await originOf(plan, repository);
  const content = await backupContent(plan, repository, { onProgress: io.progress });
  let digest: Digest | undefined;
  const obstacle = await withTemporaryDirectory(sizeBytes, (directory) =>
    trialReplay(join(directory, "main.db"), content, {
      async onSnapshot(replica) {
        if (expected && isRedundant && !isDeepStrictEqual(await replica.digest(), expected))
          throw invalid("the snapshot differs from what the log before it produces");
      },
      async onReplayed(replica) {
        const corruption = await replica.findCorruption();
        if (corruption !== undefined) throw invalid(corruption);
        digest = await replica.digest();
      },
    }),
  ).catch((error: unknown) => {
    const isDefect = error instanceof StateMachineError && DEFECTS.includes(error.code);
    throw isDefect ? invalid(error.message) : error;
  });
  if (obstacle?.kind === "digest") throw invalid(obstacle.text);
  return { digest, obstacle: obstacle?.text };
}
