/** `import --data-dir`: builds a data directory in a staging location, and moves it into place. */
import type { Config } from "../../../../pkg/config/index.ts";
import { databaseFile } from "../../../../pkg/data-dir/layout.ts";
import { RestoreTarget } from "../../../../pkg/data-dir/restore-target.ts";
import type { ImportDeps } from "../../../../pkg/database/transfer/import/import-run.ts";
import { type ImportResult, TransferError } from "../../../../pkg/database/transfer/index.ts";
import { OfflineStore } from "../../../../pkg/database/transfer/offline/offline-store.ts";
import { IMPORT_POSITION, stageImport } from "../../../../pkg/database/wiring/stage-import.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { systemClock, systemTimers } from "../../../../pkg/runtime/node/time.ts";
import { toStateMachineError } from "../../../../pkg/storage/sqlite/sqlite-error.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, toFailure } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { directoriesOf, type SettingsOptions, settingsFrom } from "../../settings.ts";

type Load = (deps: ImportDeps) => Promise<ImportResult>;

export interface ImportedNode {
  readonly dataDir: string;
  readonly nodeId: string;
  readonly clusterId: string;
  readonly next: string;
}

const FIRST_MEMBER =
  "run nornicctl recover --yes and start this node; start the other nodes on empty directories";
const NEXT: Readonly<Record<Config["mode"], string>> = {
  standalone: "start the node",
  ha_standby: "start this node as the primary, and the standbys on empty directories",
  raft: FIRST_MEMBER,
  multi_region: FIRST_MEMBER,
};

/** @returns no node after a dry run */
export async function importOffline(
  options: SettingsOptions,
  io: Io,
  load: Load,
): Promise<ImportResult & { readonly node?: ImportedNode }> {
  const loaded = settingsFrom(options, io);
  const { dataDir, mode, nodeId: wanted, cluster } = loaded.config;
  const { clusterId } = cluster;
  const fileSystem = nodeFileSystem();
  const target = new RestoreTarget(directoriesOf(loaded), fileSystem);
  const removeTraces = target.rememberAbsent();
  const lock = await target.lock();
  let node: ImportedNode | undefined;
  try {
    await target.discardInterruptedImport();
    checkEmpty(dataDir, target.contents());
    const { stage } = target;
    await target.clearStage();
    await fileSystem.makeDirectory(stage.dataDir);
    const result = await buildStore(databaseFile(stage), clusterId, io, load);
    if (result.dryRun) return result;
    const { nodeId } = await stageImport({ stage, wanted }, clusterId);
    await target.installImport(nodeId);
    node = { dataDir, nodeId, clusterId, next: NEXT[mode] };
    return { ...result, node };
  } finally {
    await target.clearStage().finally(() => lock.release());
    if (node === undefined) removeTraces();
  }
}

function checkEmpty(dataDir: string, present: readonly string[]): void {
  if (present.length === 0) return;
  throw new Failure(
    EXIT.failed,
    "NOT_EMPTY",
    `nothing was imported: ${dataDir} already contains data: ${present.join(", ")}`,
    "pass an empty directory, or start the node and import without --data-dir",
  );
}

async function buildStore(
  path: string,
  clusterId: string,
  io: Io,
  load: Load,
): Promise<ImportResult> {
  let offline: OfflineStore | undefined;
  try {
    offline = new OfflineStore({ path, clusterId, position: IMPORT_POSITION });
    const result = await load({ offline, clock: systemClock, timers: systemTimers });
    if (result.dryRun) return result;
    io.progress("building indexes");
    offline.finish();
    return result;
  } catch (cause) {
    if (cause instanceof TransferError) throw cause;
    const { exit, code, message, next } = toFailure(toStateMachineError(cause, path));
    const hint =
      code === "STORAGE_FULL" ? "free space on that disk and in TMPDIR, then import again" : next;
    throw new Failure(exit, code, `${message}\nNothing was imported by this run.`, hint, { cause });
  } finally {
    offline?.close();
  }
}
