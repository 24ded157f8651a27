import { type LogIndex, type NodeId, type Term, toLogIndex, toTerm } from "../base/index.ts";
import { isActiveActive, isOneRaftGroup } from "../config/config.ts";
import type { Config } from "../config/index.ts";
import { peekIdentity } from "../data-dir/identity.ts";
import { directoriesIn, walDirectory } from "../data-dir/layout.ts";
import { AbortIndex } from "../replication/abort/abort-index.ts";
import { ReplicationError } from "../replication/errors.ts";
import { fenceOf } from "../replication/history/fence.ts";
import { NO_HISTORY_FILE, readHistoryFile } from "../replication/history/history-file.ts";
import type { History } from "../replication/history/index.ts";
import { historyOfLog, lastWriteOf } from "../replication/history/log-history.ts";
import { OutcomeFiles } from "../replication/outcomes/outcome-files.ts";
import { LogError } from "../replication/ports/index.ts";
import { allMembers } from "../replication/raft/core/membership.ts";
import { readRecoveryInfo } from "../replication/raft/force-recovery.ts";
import {
  SALVAGE_DIRECTORY,
  SALVAGE_READ_BYTES,
  type SalvagedEntry,
  SalvageFiles,
} from "../replication/salvage/salvage-files.ts";
import { SkipList } from "../replication/skip/skip-list.ts";
import { type LogView, readLog } from "../wal/index.ts";
import { findRejected } from "./modes/find-rejected.ts";
import type { NodeSystem } from "./node-system.ts";
import { surveyMembers } from "./survey-members.ts";

interface StoppedNode {
  readonly config: Config;
  readonly system: NodeSystem;
  readonly nodeId: NodeId;
  readonly log: LogView;
}

/** Where a recovery has left a node's history. */
interface Fork {
  readonly peer: string;
  readonly commonIndex: number;
  readonly term: number;
}

/**
 * LW-7: before a rejoin, copies the writes that a recovery has superseded to a salvage file. The
 * caller holds the directory lock. Idempotent.
 * @returns the file's id; undefined if there are no such writes, or the log is corrupt
 */
export async function salvageSuperseded(
  config: Config,
  system: NodeSystem,
): Promise<string | undefined> {
  // The other regions may have the writes, and send them back.
  if (isActiveActive(config)) return undefined;
  const { fileSystem } = system;
  const nodeId = peekIdentity(fileSystem, config.cluster.dataDir).nodeId as NodeId;
  try {
    const log = readLog({ fileSystem, directory: walDirectory(directoriesIn(config)) });
    const node = { config, system, nodeId, log };
    const fork = await findFork(node);
    const hasWrites = fork !== undefined && lastWriteOf(log) > fork.commonIndex;
    return hasWrites ? await writeFile(node, fork) : undefined;
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}

async function findFork(node: StoppedNode): Promise<Fork | undefined> {
  const { config, system, log } = node;
  const location = { fileSystem: system.fileSystem, directory: config.cluster.dataDir };
  const stored = readHistoryFile(location) ?? NO_HISTORY_FILE;
  const history = historyOfLog(log, stored);
  const own = { history, commit: log.hardState.commit, lastWrite: () => lastWriteOf(log) };
  const mutual = stored.conflicts.find(({ superseded }) => superseded === "both");
  if (mutual !== undefined) return { ...mutual, term: 0 };
  // A node that has not run since the recovery has stored no fence.
  const found =
    fenceOf(own, stored.fence) ??
    (await surveyHistories(node)).flatMap((one) => fenceOf(own, one) ?? [])[0];
  return found && { ...found.conflict, term: found.history.timelines.at(-1)?.term ?? 0 };
}

async function surveyHistories({ config, system, nodeId, log }: StoppedNode): Promise<History[]> {
  if (!isOneRaftGroup(config)) return [];
  try {
    const { members } = readRecoveryInfo({ ...system, directory: config.cluster.dataDir, log });
    const others = members ? allMembers(members.membership).filter(({ id }) => id !== nodeId) : [];
    const reports = await surveyMembers(system, config, nodeId, others);
    return reports.flatMap((report) => ("error" in report ? [] : (report.log?.history ?? [])));
  } catch (error) {
    // A rejoin also repairs a node whose files or credentials are unusable.
    if (error instanceof ReplicationError) return [];
    throw error;
  }
}

function writeFile({ config, system, nodeId, log }: StoppedNode, fork: Fork): Promise<string> {
  const directory = config.cluster.dataDir;
  const index = toLogIndex(Math.max(fork.commonIndex, log.base.index) + 1);
  const skips = new SkipList(system.fileSystem, directory);
  const outcomes = new OutcomeFiles(system.fileSystem, directory);
  const termAt = (at: LogIndex): Term | undefined => log.read(at, at, 1)[0]?.term;
  const aborts = new AbortIndex({ ...log, firstIndex: index, termAt });
  aborts.scan(index);
  const read = (next: LogIndex): SalvagedEntry[] => {
    const entries = log.read(next, log.last.index, SALVAGE_READ_BYTES);
    const rejected = findRejected(entries, aborts.filter(skips.filter(entries), "all"), outcomes);
    return entries.map((entry, at) => ({ ...entry, isRejected: rejected[at] }));
  };
  const origin = {
    node: nodeId,
    primary: fork.peer as NodeId,
    epoch: toTerm(fork.term),
    first: { index, term: termAt(index) ?? log.base.term },
    last: log.last.index,
    compacted: index - fork.commonIndex - 1,
  };
  const files = new SalvageFiles({ ...system, directory: `${directory}/${SALVAGE_DIRECTORY}` });
  return files.write(origin, read);
}
