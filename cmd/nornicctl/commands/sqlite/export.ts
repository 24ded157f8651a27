import { existsSync } from "node:fs";
import { formatList } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { directoriesIn, sqliteFile } from "../../../../pkg/data-dir/layout.ts";
import { ownPaths } from "../../../../pkg/data-dir/own-paths.ts";
import { STORED_SQLITE } from "../../../../pkg/data-dir/stored-kinds.ts";
import { decodeSnapshot } from "../../../../pkg/replication/snapshot/container.ts";
import { restorePlainFiles } from "../../../../pkg/wiring/restore/sqlite-file.ts";
import {
  applicationFileOf,
  recordLeftDatabase,
} from "../../../../pkg/wiring/sqlite/node/application-path.ts";
import { exportStopped, replaceGuard } from "../../../../pkg/wiring/sqlite/node/plain-files.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Client, ClientOptions } from "../../client.ts";
import { isRunning } from "../../doctor/data.ts";
import { usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { bytesText, type CommandResult, table } from "../../output.ts";
import { type ReadLevelOptions, snapshotUrl } from "../../read-level.ts";
import { type SettingsOptions, settingsFrom } from "../../settings.ts";
import { newSqliteFile } from "../backup/restore-sqlite-file.ts";
import { withStoppedNode } from "../stopped-state.ts";
import { requireSqlite } from "./import.ts";

interface Exported {
  readonly position: number;
  /** Why the file may lack acknowledged writes. */
  readonly warning?: string | undefined;
}

export async function sqliteExport(
  path: string,
  options: SettingsOptions & ClientOptions & ReadLevelOptions,
  client: Client,
  io: Io,
): Promise<CommandResult> {
  const file = newSqliteFile(path);
  const isRemote =
    (options.endpoint ?? (options.dataDir ? undefined : io.env.NORNICDB_ENDPOINT)) !== undefined;
  const loaded = isRemote ? undefined : settingsFrom(options, io);
  const isStopped = loaded && existsSync(sqliteFile(loaded.config)) && !isRunning(loaded.config);
  if (isStopped && (options.consistency ?? "ONE") !== "ONE")
    throw usageError(
      "a stopped node has only the read level ONE",
      "start the node, or omit --consistency",
    );
  const exported = isStopped
    ? await whileStopped(loaded, (write) => write(file))
    : await download(client, snapshotUrl(options), file, io);
  return resultOf({ file, ...exported });
}

export async function sqliteLeave(options: SettingsOptions, io: Io): Promise<CommandResult> {
  const loaded = settingsFrom(options, io);
  const { config } = loaded;
  const file = applicationFileOf(config);
  if (file === undefined)
    throw usageError(
      `${config.dataDir} belongs to no application's file`,
      "set NORNICDB_SQLITE_FILE",
    );
  const exported = await whileStopped(loaded, (write) => replaceGuard(file, write));
  recordLeftDatabase(config.dataDir, file, exported.position);
  // The data directory may hold the file that was just written, a backup, or uploads.
  const obsolete = ownPaths(directoriesIn(config), STORED_SQLITE, file);
  const next = `to replicate it as a listed file, start run with ${sh`NORNICDB_DATA_DIR=${config.dataDir}`} and NORNICDB_FILES. Otherwise start the application without run or the preload; the node's own files are unchanged, and can then be deleted: ${formatList(obsolete)}`;
  const result = resultOf({ file, ...exported, next });
  return { ...result, json: { ...result.json, obsolete } };
}

function resultOf(json: Exported & { file: string; next?: string }): CommandResult {
  const rows = Object.entries(json).filter(([, value]) => value !== undefined);
  return { exit: EXIT.ok, json: { ...json }, text: table(rows.map((row) => row.map(String))) };
}

function whileStopped(
  loaded: LoadedConfig,
  use: (write: (target: string) => Promise<Exported>) => Promise<Exported>,
): Promise<Exported> {
  return withStoppedNode(loaded, { access: "read" }, async (node) => {
    if (node.kind.name !== STORED_SQLITE.name)
      throw usageError(`${node.dataDir} holds ${node.kind.description}`, "correct --data-dir");
    return use(async (target) => {
      const { position, undecided, isStandalone } = await exportStopped(node, target);
      if (isStandalone) return { position };
      const tail =
        undecided > 0
          ? `, and has ${undecided} later entries that it does not know to be committed`
          : "";
      const warning = `this member may lack acknowledged writes: it is one of a cluster${tail}. Use the member that led last, or compare this position on each`;
      return { position, warning };
    });
  });
}

async function download(client: Client, url: string, file: string, io: Io): Promise<Exported> {
  await requireSqlite(client);
  let sizeBytes = 0;
  const { manifest, chunks } = await decodeSnapshot(
    await client.bytes(url, (headers) => {
      sizeBytes = Number(headers.get("nornic-snapshot-bytes"));
    }),
  );
  async function* withProgress(): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    for await (const chunk of chunks()) {
      bytes += chunk.length;
      io.progress(`received ${bytesText(bytes)} of ${bytesText(sizeBytes)}`);
      yield chunk;
    }
  }
  const { position } = manifest;
  await restorePlainFiles({ snapshot: { position, chunks: withProgress }, sizeBytes }, { file });
  return { position: position.index };
}
