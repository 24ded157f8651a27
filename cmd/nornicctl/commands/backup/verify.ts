import { isDeepStrictEqual } from "node:util";
import { BackupError } from "../../../../pkg/backup/errors.ts";
import type { Repository } from "../../../../pkg/backup/index.ts";
import { planRecovery, type RecoveryPlan, startOf } from "../../../../pkg/backup/recovery/plan.ts";
import { originOf, replay } from "../../../../pkg/backup/recovery/replay.ts";
import { chooseHistory } from "../../../../pkg/backup/recovery/target.ts";
import { STORED_SQLITE } from "../../../../pkg/data-dir/stored-kinds.ts";
import {
  type Digest,
  damageText,
  isValidContent,
} from "../../../../pkg/replication/ports/index.ts";
import { backupContent } from "../../../../pkg/wiring/restore/stage-application.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, table, timeText } from "../../output.ts";
import { type BackupOptions, isGraphModel, withBackup, withTemporaryStore } from "./open-backup.ts";

const TRIAL = "restore into a spare directory and start the application on it";

export interface VerifyOptions extends BackupOptions {
  readonly latest?: boolean | undefined;
}

/** Restores each snapshot and replays the log up to the next one, whose data it must reproduce. */
export function backupVerify(options: VerifyOptions, io: Io): Promise<CommandResult> {
  return withBackup(options, io, async ({ url, repository, catalog }) => {
    const history = chooseHistory(catalog, url, options);
    const { end } = history;
    startOf(history);
    for (const name of history.timelines.flatMap(({ id }) => catalog.identityNames.get(id) ?? []))
      await repository.readPlain(name);
    const snapshots = history.snapshots.slice(options.latest ? -1 : 0);
    const plans = snapshots.map(({ index }, at) =>
      planRecovery(history, snapshots[at + 1]?.index ?? end.index, index),
    );
    const { model } = await originOf(plans[0] as RecoveryPlan, repository);
    const checkApplication = model === STORED_SQLITE.name ? replayAllSqlite : readAll;
    const found = await (isGraphModel(model) ? replayAll : checkApplication)(plans, repository, io);
    const segments = new Set(plans.flatMap((plan) => plan.segments)).size;
    const first = (plans[0] as RecoveryPlan).snapshot.index;
    const time = timeText(end.timeMs);
    const counts = { snapshots: plans.length, segments, ...found };
    return {
      exit: EXIT.ok,
      json: { url, timeline: history.id, first, last: end.index, time, ...counts, valid: true },
      text: table([
        ["backup", url],
        ["timeline", history.id],
        ["positions", `${first}..${end.index}`],
        ["time", time],
        ...Object.entries(counts).map(([name, count]) => [name, String(count)]),
        ["valid", "yes"],
      ]),
    };
  });
}

async function replayAll(plans: readonly RecoveryPlan[], repository: Repository, io: Io) {
  let last: Restored | undefined;
  for (const plan of plans) last = await restoreAndCheck(plan, repository, last?.digest, io);
  const { nodes, edges } = (last as Restored).counts;
  return { nodes, relationships: edges };
}

async function replayAllSqlite(plans: readonly RecoveryPlan[], repository: Repository, io: Io) {
  const { verifySqlite } = await import("./verify-sqlite.ts");
  let expected: Digest | undefined;
  let replayed = "yes";
  for (const plan of plans) {
    const { digest, obstacle } = await verifySqlite(plan, repository, expected, io);
    expected = digest;
    if (obstacle === undefined) continue;
    replayed = `no: ${obstacle}; ${TRIAL}`;
    await readAll([plan], repository, io);
  }
  return { replayed };
}

/** Without the application's code, only the completeness and the checksums can be verified. */
async function readAll(plans: readonly RecoveryPlan[], repository: Repository, io: Io) {
  for (const plan of plans) {
    const { snapshot, segments } = await backupContent(plan, repository, {
      onProgress: io.progress,
    });
    for await (const _ of snapshot?.chunks() ?? []);
    for await (const _ of segments?.() ?? []);
  }
  return { replayed: `no: ${TRIAL}` };
}

interface Restored {
  readonly digest: Digest;
  readonly counts: { readonly nodes: number; readonly edges: number };
}

/** @param expected - the digest that replaying the log up to the plan's snapshot has produced */
async function restoreAndCheck(
  plan: RecoveryPlan,
  repository: Repository,
  expected: Digest | undefined,
  io: Io,
): Promise<Restored> {
  const invalid = (problem: string) =>
    new BackupError(
      "BACKUP_CORRUPT",
      `restoring from the backup object ${plan.snapshot.name}: ${problem}`,
      "run nornicctl verify on the node, and start a new backup at another URL",
    );
  return withTemporaryStore(await originOf(plan, repository), async (storage) => {
    const onSnapshot = async () => {
      if (expected === undefined || isDeepStrictEqual(await storage.digest(), expected)) return;
      throw invalid("the snapshot differs from what the log before it produces");
    };
    const position = await replay(plan, repository, storage, {
      onSnapshot,
      onProgress: io.progress,
    });
    const found = await storage.content?.check?.();
    if (found !== undefined && !isValidContent(found)) throw invalid(damageText(found));
    return { digest: await storage.digest(), counts: await storage.counts(position) };
  });
}
