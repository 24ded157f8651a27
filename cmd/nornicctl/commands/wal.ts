import { sh } from "../../../pkg/base/shell.ts";
import { type DataDirectories, walDirectory } from "../../../pkg/data-dir/layout.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { cutLog, type LogInfo, verifyLog } from "../../../pkg/wal/index.ts";
import { EXIT } from "../../exit-codes.ts";
import { Failure, usageError } from "../failure.ts";
import type { Io } from "../io.ts";
import { bytesText, type CommandResult, rangeText, table } from "../output.ts";

export const DIRECTORY_HINT =
  "pass the node's data directory with --data-dir, or its configuration file with --config";
const AFTER_CUT = `next: start the node; if it reports that its storage is ahead of its log:\nnornicctl snapshot save --offline FILE && nornicctl snapshot restore --force FILE\n`;

/** Shows the state and segments of a stopped node's WAL. Read-only. */
export function walInfo(directories: DataDirectories, io: Io): CommandResult {
  const info = read(directories, io);
  const segments = info.segments.map(({ segment, base, sizeBytes }) => [
    segment,
    String(base.index + 1),
    bytesText(sizeBytes),
  ]);
  return {
    exit: EXIT.ok,
    json: { directory: walDirectory(directories), ...info },
    text: `${table(summaryRows(directories, info))}\n${table([["segment", "from", "size"], ...segments])}`,
  };
}

/** Verifies every record in a stopped node's WAL; exit 2 if one is corrupt. */
export function walVerify(directories: DataDirectories, io: Io): CommandResult {
  const info = read(directories, io);
  const directory = walDirectory(directories);
  const found = info.problems.map(({ segment, offset, reason, kind }) => {
    const next =
      kind === "torn"
        ? "the next start truncates it; no acknowledged write is known to be lost"
        : `restore this node from its peers or a snapshot; failing that, copy the directory and run: ${sh`nornicctl wal verify --cut ${segment}:${offset}`}`;
    return `${kind}: ${segment} at byte ${offset}: ${reason}\nnext: ${next}\n`;
  });
  const isValid = info.state !== "damaged";
  return {
    exit: isValid ? EXIT.ok : EXIT.problemFound,
    json: { directory, ok: isValid, ...info },
    text: `${table(summaryRows(directories, info))}${found.join("")}${isValid ? "the log is valid\n" : ""}`,
  };
}

/** Truncates the WAL at `SEGMENT:BYTE`, then verifies it. */
export async function walCut(
  directories: DataDirectories,
  location: string,
  io: Io,
): Promise<CommandResult> {
  const [, segment, digits] = /^([^:/\\]+):(\d{1,15})$/.exec(location) ?? [];
  if (segment === undefined || digits === undefined) {
    throw usageError(
      `${sh`--cut ${location}`}: expected SEGMENT:BYTE`,
      "nornicctl wal verify shows the segment and offset",
    );
  }
  const directory = walDirectory(directories);
  requireLog(directory);
  const log = { directory, fileSystem: nodeFileSystem() };
  const kept = await cutLog(log, { segment, offset: Number(digits) });
  const after = walVerify(directories, io);
  return {
    exit: after.exit,
    json: { ...after.json, kept },
    text: `the truncated part is kept in ${kept.join(", ")}\n${after.text}${AFTER_CUT}`,
  };
}

function read(directories: DataDirectories, io: Io): LogInfo {
  const directory = walDirectory(directories);
  requireLog(directory);
  return verifyLog({ directory, fileSystem: nodeFileSystem() }, (segment, sizeBytes) =>
    io.progress(`reading ${segment} (${bytesText(sizeBytes)})`),
  );
}

/**
 * Throws `NO_LOG` if the directory has no WAL segment. Call it before reading the WAL, which would
 * create a lock file there.
 */
export function requireLog(directory: string): void {
  const fileSystem = nodeFileSystem();
  const names = fileSystem.exists(directory) ? fileSystem.list(directory) : [];
  if (names.some((name) => name.endsWith(".log"))) return;
  throw new Failure(EXIT.failed, "NO_LOG", `there is no log in ${directory}`, DIRECTORY_HINT);
}

function summaryRows(directories: DataDirectories, info: LogInfo): string[][] {
  const { hardState, last } = info;
  return [
    ["directory", walDirectory(directories)],
    ["cluster", info.clusterId ?? "-"],
    ["state", info.state],
    ["entries", rangeText(info.firstIndex, last.index)],
    ["last term", String(last.term)],
    ["term", String(hardState.term)],
    ["committed", String(hardState.commit)],
    ["voted for", hardState.votedFor ?? "-"],
    ["epoch", String(hardState.epoch)],
    ["size", bytesText(info.sizeBytes)],
  ];
}
