import { join } from "node:path";
import { IDENTITY_FILE, readIdentity } from "../../../../pkg/data-dir/identity.ts";
import { type DataDirectories, walDirectory } from "../../../../pkg/data-dir/layout.ts";
import type { HistoryConflict } from "../../../../pkg/replication/health-types.ts";
import { readStoredHistory } from "../../../../pkg/replication/history/index.ts";
import { forcedAfter } from "../../../../pkg/replication/history/supersession.ts";
import { LogError } from "../../../../pkg/replication/ports/index.ts";
import { readRecoveryInfo } from "../../../../pkg/replication/raft/force-recovery.ts";
import type { FileSystem } from "../../../../pkg/runtime/index.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { decodeEntry } from "../../../../pkg/state-machine/decode-entry.ts";
import { type LogView, readLog } from "../../../../pkg/wal/index.ts";
import { hasRunInPair } from "../../../../pkg/wiring/modes/mode-change.ts";
import { rangeText, table, timeText } from "../../output.ts";

/** The entries of this node's log that a rejoin would set aside and the other side lacks. */
interface OwnEntries {
  readonly first: number;
  readonly last: number;
  /** How many of them are compacted, and so not counted in `writes`. */
  readonly compacted: number;
  readonly writes: number;
  readonly oldestMs: number | null;
  readonly newestMs: number | null;
}

/** Both sides of a node's history conflicts, as its directory records them. */
export interface Sides {
  readonly node: string;
  readonly conflicts: readonly HistoryConflict[];
  /** Null if the log is corrupt. */
  readonly own: OwnEntries | null;
  /** The voters of a Raft member; otherwise null. */
  readonly voters: readonly string[] | null;
  readonly isStandalone: boolean;
  /** A restore or a forced recovery began this node's side, so an operator has chosen it. */
  readonly isForced?: boolean;
}

/**
 * Takes no lock and changes nothing, so the node may be running.
 * @param found - conflicts that a survey has found, which replace those recorded for the same peers
 */
export function readSides(
  directories: DataDirectories,
  found: readonly HistoryConflict[] = [],
  fileSystem: FileSystem = nodeFileSystem(),
): Sides {
  const directory = directories.replicationDir;
  const node = readIdentity(fileSystem, join(directory, IDENTITY_FILE)).nodeId;
  try {
    const log = readLog({ directory: walDirectory(directories), fileSystem });
    const stored = readStoredHistory({ fileSystem, directory, log });
    const conflicts = [
      ...new Map([...stored.conflicts, ...found].map((one) => [one.peer, one])).values(),
    ];
    const { members } = readRecoveryInfo({ fileSystem, directory, log });
    const voters = members?.membership.voters.map(({ id }) => id) ?? null;
    const common =
      conflicts.length === 0 ? 0 : Math.min(...conflicts.map((one) => one.commonIndex));
    const isStandalone = voters === null && conflicts.length === 0 && !hasRunInPair(log);
    const isForced = common > 0 && forcedAfter(stored.history, common).length > 0;
    return { node, conflicts, own: entriesAfter(log, common), voters, isStandalone, isForced };
  } catch (error) {
    if (!(error instanceof LogError && error.code === "LOG_DAMAGED")) throw error;
    return { node, conflicts: [], own: null, voters: null, isStandalone: false };
  }
}

function entriesAfter(log: LogView, index: number): OwnEntries {
  let writes = 0;
  let oldestMs: number | null = null;
  let newestMs: number | null = null;
  for (const batch of log.batchesAfter(index)) {
    for (const { timestampMs } of batch.flatMap((entry) => decodeEntry(entry) ?? [])) {
      writes += 1;
      oldestMs = Math.min(oldestMs ?? timestampMs, timestampMs);
      newestMs = Math.max(newestMs ?? timestampMs, timestampMs);
    }
  }
  const compacted = Math.max(0, log.base.index - index);
  return { first: index + 1, last: log.last.index, compacted, writes, oldestMs, newestMs };
}

export function sidesText({ node, conflicts, own }: Sides): string {
  if (conflicts.length === 0) {
    return table([
      ["conflicts", `none recorded: check that another node has the data of ${node}`],
      [`on ${node}`, ownText(own)],
    ]);
  }
  return table([
    ...conflicts.map(({ peer, relation, commonIndex }) => [
      `${node} and ${peer}`,
      relation === "foreign" ? "foreign: no entry in common" : `forked after entry ${commonIndex}`,
    ]),
    [`only on ${node}`, ownText(own)],
    ...conflicts.map(({ peer, commonIndex, peerIndex, peerLeads }) => [
      `only on ${peer}`,
      `entries ${rangeText(commonIndex + 1, peerIndex)} at the last contact${peerLeads ? ", as leader" : ""}; nornicctl rejoin on ${peer} counts its writes`,
    ]),
  ]);
}

export function ownText(own: OwnEntries | null): string {
  if (own === null) return "unknown: the log is corrupt; see nornicctl wal verify";
  const { first, last, compacted, writes, oldestMs, newestMs } = own;
  if (last < first) return "no entries";
  const times =
    oldestMs === null || newestMs === null
      ? ""
      : `, ${timeText(oldestMs)} to ${timeText(newestMs)}`;
  const more = compacted === 0 ? "" : `, and those in ${compacted} compacted entries`;
  return `entries ${rangeText(first, last)}: ${writes} ${writes === 1 ? "write" : "writes"}${times}${more}`;
}

/** The commands that keep either side. */
export function choicesText({ node, conflicts, voters }: Sides): string {
  const giveUp = `to keep the other side, and set the data of ${node} aside:\n  on ${node}: nornicctl rejoin --yes\n`;
  if (conflicts.length === 0) return giveUp;
  const peers = conflicts.map(({ peer }) => peer).sort();
  const steps = [
    `on ${peers.join(", ")}: nornicctl rejoin --yes`,
    peers.length === 1 ? `restart ${peers[0]}` : "stop all of those nodes, then start them",
  ];
  if (voters === null)
    steps.push(`on ${node}, unless it becomes primary: nornicctl promote --force`);
  else {
    const recover = `stop ${node}, run nornicctl recover --yes, and start it`;
    const hasMajority = 2 * voters.filter((id) => !peers.includes(id)).length > voters.length;
    steps.push(hasMajority ? `only if no leader is elected: ${recover}` : recover);
  }
  return `${giveUp}to keep the side of ${node}:\n${steps.map((step) => `  ${step}\n`).join("")}`;
}
