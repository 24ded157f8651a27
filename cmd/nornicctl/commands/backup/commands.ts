import { type Command, InvalidArgumentError, Option } from "commander";
import type { Io } from "../../io.ts";
import type { Print } from "../../output.ts";
import type { LogOptions } from "./log.ts";
import type { BackupOptions } from "./open-backup.ts";
import type { ReplaceOptions } from "./replace.ts";
import type { RestoreOptions } from "./restore.ts";
import { parseTime } from "./time-argument.ts";
import type { VerifyOptions } from "./verify.ts";

export interface CommandHelpers {
  readonly io: Io;
  readonly print: Print;
  readonly withSettings: (command: Command) => Command;
  readonly count: (text: string) => number;
}

function time(text: string): number {
  const ms = parseTime(text, Date.now());
  if (ms !== undefined) return ms;
  throw new InvalidArgumentError(
    "Expected a time like 2026-03-01T14:05:00Z, '2026-03-01 15:05' or '10 minutes ago'.",
  );
}

/** Adds `restore` and `backup`. Their code is loaded on demand. */
export function addBackupCommands(program: Command, helpers: CommandHelpers): void {
  const { io, print, withSettings, count } = helpers;
  const withLocation = (command: Command) =>
    withSettings(command).option("--from <url>", "the backup's location (NORNICDB_BACKUP_URL)");
  const withHistory = (command: Command) =>
    withLocation(command).option("--timeline <id>", "use this history, not the current one");
  defineRestore(withHistory(program.command("restore")), helpers);
  const backup = program
    .command("backup")
    .description("inspects and manages the continuous backup");
  withLocation(backup.command("list"))
    .description("shows the histories and snapshots, and the range that each can restore")
    .action(async (options: BackupOptions) =>
      print(await (await import("./list.ts")).backupList(options, io)),
    );
  withHistory(backup.command("log"))
    .description("lists transactions with their position, time and the records that they affected")
    .option("--since <time>", "only transactions from this time on", time)
    .option("--until <time>", "only transactions up to this time", time)
    .option("--min-deleted <records>", "only transactions that deleted at least as many", count)
    .option("--limit <transactions>", "show only the latest ones", count, 100)
    .action(async (options: LogOptions) =>
      print(await (await import("./log.ts")).backupLog(options, io)),
    );
  withLocation(backup.command("replace"))
    .description("makes the data of a node that the backup refuses its current history")
    .requiredOption("--with <id>", "the id that nornicctl status, or the refused start, shows")
    .action(async (options: ReplaceOptions) =>
      print(await (await import("./replace.ts")).backupReplace(options, io)),
    );
  withLocation(backup.command("dismiss"))
    .description("ends the warning about the writes that only a superseded history has")
    .requiredOption("--timeline <id>", "the timeline that the warning names")
    .action(async (options: BackupOptions) =>
      print(await (await import("./dismiss.ts")).backupDismiss(options, io)),
    );
  withHistory(backup.command("verify"))
    .description("restores every snapshot and segment into a temporary directory, and checks them")
    .option("--latest", "only the newest snapshot and the log after it")
    .action(async (options: VerifyOptions) =>
      print(await (await import("./verify.ts")).backupVerify(options, io)),
    );
}

function defineRestore(command: Command, { io, print, count }: CommandHelpers): void {
  command
    .description("restores the continuous backup into a stopped node, to a time or position")
    .addOption(
      new Option("--at <time>", "stop before the first later transaction")
        .argParser(time)
        .conflicts(["position", "before"]),
    )
    .addOption(
      new Option("--position <index>", "stop after this position")
        .argParser(count)
        .conflicts("before"),
    )
    .option("--before <index>", "stop just before this position", count)
    .option("--ignore-digests", "accept a replay of an application's log that gives another state")
    .addOption(
      new Option("--sqlite-file <file>", "write a plain SQLite file instead of a node").conflicts([
        "force",
        "newCluster",
        "dataDir",
      ]),
    )
    .addOption(
      new Option(
        "--files <directory>",
        "write the application's files to a new directory instead of a node",
      ).conflicts(["force", "newCluster", "dataDir"]),
    )
    .option("--force", "replace existing data, which is set aside")
    .option(
      "--new-cluster <name>",
      "bootstrap a new cluster with this name and this node as its only member",
    )
    .action(async (options: RestoreOptions) =>
      print(await (await import("./restore.ts")).restore(options, io)),
    );
}
