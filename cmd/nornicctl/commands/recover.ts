import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseNodeId } from "../../../pkg/base/index.js";
import { formatHostPort, type LoadedConfig } from "../../../pkg/config/index.js";
import {
  loadOrCreateIdentity,
  type StoredIdentity,
  writeIdentity,
} from "../../../pkg/data-dir/identity.js";
import { walDirectory } from "../../../pkg/data-dir/layout.js";
import { RestoreTarget } from "../../../pkg/data-dir/restore-target.js";
import {
  forceSingleVoter,
  type RecoveryInfo,
  readRecoveryInfo,
} from "../../../pkg/replication/raft/force-recovery.js";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.js";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.js";
import { systemRandom } from "../../../pkg/runtime/node/random.js";
import { systemClock } from "../../../pkg/runtime/node/time.js";
import { openSegmentedLog } from "../../../pkg/wal/index.js";
import { hasRunInPair } from "../../../pkg/wiring/modes/mode-change.js";
import { EXIT } from "../../exit-codes.js";
import { Failure, usageError } from "../failure.js";
import type { Io } from "../io.js";
import { type CommandResult, rangeText, table } from "../output.js";
import { directoriesOf } from "../settings.js";
import { catchUp, type RecoverOptions } from "./rebuild/catch-up.js";
import { DIRECTORY_HINT, requireLog } from "./wal.js";

/**
 * Recovers from permanent quorum loss by making the stopped node the only voter, with its whole
 * log and any later entries of its backup. Without `yes` this is a dry run.
 * @throws Failure, LogError `LOG_DAMAGED`, or an error with code `ELOCKED` while the node is
 * running
 */
export async function recover(
  loaded: LoadedConfig,
  options: RecoverOptions,
  io: Io,
): Promise<CommandResult> {
  // The dry run checks the settings and the lock before anything is replaced.
  const before = await forceVoter(loaded, false);
  const rows = await catchUp(loaded, options, io);
  const after = options.yes ? await forceVoter(loaded, true) : before;
  return toResult({ ...after, info: { ...after.info, members: before.info.members } }, rows);
}

interface Outcome {
  readonly identity: StoredIdentity;
  readonly address: string;
  readonly info: RecoveryInfo;
  readonly written: Written;
}

/** The change of membership alone, without a look at other copies. */
export async function forceVoter(loaded: LoadedConfig, yes: boolean): Promise<Outcome> {
  const { config } = loaded;
  if (config.mode !== "raft" && config.mode !== "multi_region") throw notRaft(config.mode);
  const directories = directoriesOf(loaded);
  requireLog(walDirectory(directories));
  if (!existsSync(join(directories.replicationDir, "node.json"))) {
    const cause = `there is no node.json in ${directories.replicationDir}`;
    throw new Failure(EXIT.failed, "NO_DATA", cause, DIRECTORY_HINT);
  }
  const fileSystem = nodeFileSystem();
  const lock = await new RestoreTarget(directories, fileSystem).lock();
  try {
    const wanted = { nodeId: config.nodeId, clusterId: config.cluster.clusterId };
    const ports = { fileSystem, random: systemRandom };
    const stored = await loadOrCreateIdentity(
      { ...wanted, nodeId: null },
      directories.replicationDir,
      ports,
    );
    const log = await openSegmentedLog({
      directory: walDirectory(directories),
      fileSystem,
      clock: systemClock,
      logger: silentLogger,
      metrics: noMetrics,
      clusterId: stored.clusterId,
    });
    try {
      const info = readRecoveryInfo({ log, directory: directories.replicationDir, fileSystem });
      // No peer knows a standalone node by its id, so it can take the configured one.
      const isStandalone = !info.members && !hasRunInPair(log);
      const nodeId = isStandalone ? parseNodeId(config.nodeId ?? "") : undefined;
      const identity = nodeId
        ? { ...stored, nodeId }
        : await loadOrCreateIdentity(wanted, directories.replicationDir, ports);
      if (yes && identity.nodeId !== stored.nodeId)
        await writeIdentity(fileSystem, directories.replicationDir, identity);
      const address = formatHostPort(config.cluster.advertise);
      const self = { id: identity.nodeId, address, disk: identity.diskId };
      const written = yes ? await forceSingleVoter(log, self, systemClock.wallMs()) : null;
      return { identity, address, info, written };
    } finally {
      await log.close();
    }
  } finally {
    lock.release();
  }
}

type Written = Awaited<ReturnType<typeof forceSingleVoter>> | null;

function toResult(
  { identity, address, info, written }: Outcome,
  copies: Readonly<Record<string, string>>,
): CommandResult {
  const { nodeId, clusterId } = identity;
  const { last, term, commit, members } = info;
  const voters = members?.membership.voters.map(({ id }) => id) ?? [];
  const lost = voters.filter((id) => id !== nodeId);
  const undecided =
    last.index > commit ? `${rangeText(commit + 1, last.index)}; they will be committed` : "none";
  const mayBeLost =
    lost.length === 0
      ? "nothing known"
      : `writes after index ${last.index} that ${lost.join(", ")} acknowledged without this node`;
  const rows = [
    ["node", `${nodeId} at ${address}`],
    ["cluster", clusterId],
    ["voters", voters.join(", ") || "none: it was not in a cluster"],
    ["last entry", `index ${last.index} of term ${last.term}`],
    ["term", String(term)],
    ["committed", `up to index ${commit}, as far as this node knows`],
    ["undecided", undecided],
    ...Object.entries(copies),
    ["may be lost", mayBeLost],
  ];
  return {
    exit: EXIT.ok,
    json: { nodeId, clusterId, address, last, term, commit, members, lost, written, copies },
    text: table(rows) + (written === null ? dryRunText(nodeId) : done(nodeId, written, lost)),
  };
}

function dryRunText(nodeId: string): string {
  return `nothing was changed; ${nodeId} would become the only voter\nnext: run nornicctl wal info on every readable disk and compare "last term", then "entries";\non the most up-to-date one: nornicctl recover --yes\n`;
}

function done(nodeId: string, { index, term }: NonNullable<Written>, lost: readonly string[]) {
  const others = lost.map(
    (id) =>
      `  ${id}: if it has data, run nornicctl rejoin --yes there; it joins through its peers or join setting\n`,
  );
  return `${nodeId} is the only voter as of index ${index}, term ${term}\nnext: start ${nodeId}; never start another member on its old data\n${others.join("")}`;
}

function notRaft(mode: string): Failure {
  return usageError(
    `recover requires mode raft or multi_region; the configured mode is ${mode}`,
    "pass the node's own settings: --config FILE, or its environment with NORNICDB_CLUSTER_MODE=raft",
  );
}
