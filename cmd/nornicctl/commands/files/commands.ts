import type { Command } from "commander";
import type { Client } from "../../client.ts";
import type { SettingsOptions } from "../../settings.ts";
import type { CommandHelpers } from "../backup/commands.ts";

interface Helpers extends CommandHelpers {
  clientOf(command: Command): Client;
}

/** Adds `files`. Its code is loaded on demand. */
export function addFileCommands(program: Command, helpers: Helpers): void {
  const { io, print, withSettings, clientOf } = helpers;
  const files = program.command("files").description("shows and recovers an application's files");
  files
    .command("list")
    .description("lists the replicated files")
    .option("--set-aside", "list the files that this member has set aside instead")
    .action(async ({ setAside = false }: { setAside?: boolean }, command: Command) =>
      print(await (await import("./files.ts")).listFiles(clientOf(command), setAside)),
    );
  files
    .command("choose")
    .description("names the member whose copy of a newly listed path becomes the replicated one")
    .argument("<member>", "its id; the copies of the others are set aside")
    .action(async (member: string, _options: object, command: Command) =>
      print(await (await import("./files.ts")).chooseCopy(clientOf(command), member)),
    );
  files
    .command("publish")
    .description("makes files that this member has set aside the replicated versions")
    .argument("<set>", "from files list --set-aside")
    .argument("[paths...]", "files or directories of the set; default: all")
    .action(async (set: string, paths: string[], _options: object, command: Command) =>
      print(await (await import("./files.ts")).publishFiles(clientOf(command), io, set, paths)),
    );
  withSettings(files.command("import"))
    .description("publishes the files that restore --files has written, on a running member")
    .argument("<directory>", "which is not changed")
    .argument("[paths...]", "files or directories in it; default: all")
    .action(
      async (directory: string, paths: string[], options: SettingsOptions, command: Command) =>
        print(
          await (await import("./files.ts")).importFiles(clientOf(command), io, {
            directory,
            paths,
            options,
          }),
        ),
    );
}
