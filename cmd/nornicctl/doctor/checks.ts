import { messageOf } from "../../../pkg/base/message-of.ts";
import type { LoadedConfig } from "../../../pkg/config/index.ts";
import { peekIdentity } from "../../../pkg/data-dir/identity.ts";
import { ARBITER_LIMITS } from "../../../pkg/replication/arbiter/limits.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { checkStoppedPath } from "../../../pkg/wiring/sqlite/node/application-path.ts";
import { unlistedOfStopped } from "../../../pkg/wiring/sqlite/stopped-writes.ts";
import { withFilesChecked } from "../../check-files.ts";
import type { Client, ClientOptions } from "../client.ts";
import type { Io } from "../io.ts";
import { directoriesOf, type SettingsOptions, settingsFrom } from "../settings.ts";
import { checkClocks } from "./clocks.ts";
import { checkCredentials } from "./credentials.ts";
import {
  checkConfiguration,
  checkDirectories,
  checkLog,
  checkSync,
  isLocked,
  isRunning,
} from "./data.ts";
import type { Finding } from "./finding.ts";
import { checkHistory, checkSetAside } from "./history.ts";
import { checkClock, checkMemory, checkOpenFiles, checkSqlite } from "./machine.ts";
import { findNode, holdsLeases } from "./own-node.ts";
import { checkPorts } from "./ports.ts";

type Check = () => Finding | readonly Finding[] | Promise<Finding | readonly Finding[]>;

/** Checks that this machine can run a node with these settings. */
export async function runChecks(
  options: SettingsOptions & ClientOptions,
  io: Io,
): Promise<{ readonly findings: Finding[]; readonly loaded: LoadedConfig | undefined }> {
  const { finding, loaded } = checkConfiguration(() => withFilesChecked(settingsOf(options, io)));
  const findings: Finding[] = [finding];
  const checks: Readonly<Record<string, Check>> = {
    ...(!loaded?.config.witness && { sqlite: checkSqlite, memory: checkMemory }),
    files: checkOpenFiles,
    ...(loaded === undefined
      ? {}
      : checksOf(loaded, io, () => findNode(loaded.config, options, io))),
  };
  for (const [name, check] of Object.entries(checks)) {
    io.progress(`checking ${name}`);
    findings.push(...(await run(name, check)));
  }
  return { findings, loaded };
}

function settingsOf(options: SettingsOptions, io: Io): LoadedConfig {
  const loaded = settingsFrom(options, io, false);
  if (loaded.config.witness || !holdsLeases(loaded.config)) return loaded;
  return settingsFrom(options, { ...io, env: { ...io.env, NORNICDB_WITNESS: "true" } });
}

function witnessChecks(loaded: LoadedConfig): Readonly<Record<string, Check>> {
  const { config } = loaded;
  const directories = { dataDir: config.dataDir, replicationDir: config.dataDir };
  return {
    clock: () => checkClock(directories),
    folders: () => checkDirectories(directories, ARBITER_LIMITS.recordBytesMax),
    sync: () => checkSync(directories),
    ports: () => checkPorts(loaded, isRunning(config) ? (config.nodeId ?? "witness") : undefined),
  };
}

type FindNode = () => Promise<Client | undefined>;

function checksOf(loaded: LoadedConfig, io: Io, find: FindNode): Readonly<Record<string, Check>> {
  if (loaded.config.witness) return witnessChecks(loaded);
  const directories = directoriesOf(loaded);
  return {
    clock: () => checkClock(directories),
    folders: () => checkDirectories(directories, loaded.config.diskReserveBytes),
    sync: () => checkSync(directories),
    log: () => checkLog(directories),
    history: () => checkHistory(directories),
    file: async () => {
      // A running node reports this as a problem.
      const found = isLocked(directories) ? undefined : await checkStoppedPath(loaded.config);
      return found === undefined ? [] : { name: "file", ...found };
    },
    writes: () => {
      const found = isLocked(directories) ? undefined : unlistedOfStopped(loaded);
      if (found === undefined) return [];
      return { name: found.code, status: "fail", detail: found.cause, next: found.remedy };
    },
    "set-aside": () => checkSetAside(directories, loaded.config.setAsideMaxBytes),
    backup: async () => (await import("./backup.ts")).checkBackup(loaded.config, await find()),
    ports: () => {
      const { nodeId } = peekIdentity(nodeFileSystem(), directories.replicationDir);
      return checkPorts(loaded, isLocked(directories) ? nodeId : undefined);
    },
    clocks: () => viaOwnNode(loaded, find, checkClocks),
    credentials: () => viaOwnNode(loaded, find, (own) => checkCredentials(own, io.env)),
  };
}

/**
 * Runs a check of all members through the local node. Returns no findings
 * if that node is not running or is not in a cluster.
 */
async function viaOwnNode(
  { config }: LoadedConfig,
  find: FindNode,
  check: (own: Client) => Promise<readonly Finding[]>,
): Promise<readonly Finding[]> {
  if (config.mode === "standalone") return [];
  const own = await find();
  return own === undefined ? [] : check(own);
}

/** A check that throws is reported as a failed finding. */
async function run(name: string, check: Check): Promise<readonly Finding[]> {
  try {
    return [await check()].flat();
  } catch (error) {
    const detail = `could not be checked: ${messageOf(error)}`;
    return [
      {
        name,
        status: "fail",
        detail,
        next: "run it as the node's user, with the node's --config FILE or --data-dir FOLDER",
      },
    ];
  }
}
