import type { Command } from "commander";
import type { Client } from "../../client.ts";
import { readLevelOption } from "../../read-level.ts";
import type { SettingsOptions } from "../../settings.ts";
import type { CommandHelpers } from "../backup/commands.ts";
import type { ImportOptions } from "./import.ts";

interface Helpers extends CommandHelpers {
  clientOf(command: Command): Client;
}

/** Adds `sqlite`. Its code is loaded on demand. */
export function addSqliteCommands(program: Command, helpers: Helpers): void {
  const { io, print, withSettings, count, clientOf } = helpers;
  const sqlite = program
    .command("sqlite")
    .description("moves a replicated SQLite database to or from a plain file");
  withSettings(sqlite.command("export"))
    .description("writes a plain copy of the database, from a running or a stopped node")
    .argument("<file>", "a file that does not exist")
    .addOption(readLevelOption())
    .action(async (file: string, _options: SettingsOptions, command: Command) => {
      const { sqliteExport } = await import("./export.ts");
      print(await sqliteExport(file, command.optsWithGlobals(), clientOf(command), io));
    });
  withSettings(sqlite.command("import"))
    .description("replaces the database of the running cluster by a file")
    .argument("<file>", "a SQLite database, which is not changed")
    .option("--yes", "do not ask first")
    .option(
      "--if-unchanged-since <position>",
      "refuse if there were writes after that export",
      count,
    )
    .action(async (file: string, options: ImportOptions, command: Command) =>
      print(await (await import("./import.ts")).sqliteImport(file, options, clientOf(command), io)),
    );
  withSettings(sqlite.command("leave"))
    .description(
      "puts the data of a stopped member back at the application's path, as a plain file",
    )
    .action(async (options: SettingsOptions) =>
      print(await (await import("./export.ts")).sqliteLeave(options, io)),
    );
}
