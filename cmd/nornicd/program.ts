import { Command, CommanderError } from "commander";
import { VERSION } from "../../pkg/base/version.ts";
import {
  ConfigError,
  MachineNotListedError,
  renderConfig,
  renderProblems,
} from "../../pkg/config/index.ts";
import { withFilesChecked } from "../check-files.ts";
import { EXIT } from "../exit-codes.ts";
import { configFromCommand } from "./read-config.ts";
import { serve } from "./serve.ts";

/** Only a few settings have flags; the others come from the environment and the file. */
function buildProgram(): Command {
  const program = new Command("nornicd")
    .description("The replicated graph database server.")
    .version(VERSION)
    .option("--config <file>", "YAML file with settings (NORNICDB_CONFIG)")
    .option("--mode <mode>", "standalone, ha_standby, raft or multi_region (NORNICDB_CLUSTER_MODE)")
    .option("--node-id <id>", "name of this node (NORNICDB_CLUSTER_NODE_ID)")
    .option("--data-dir <folder>", "data directory (NORNICDB_DATA_DIR)")
    .option(
      "--witness",
      "run only a witness, which holds the leases of standby pairs (NORNICDB_WITNESS)",
    )
    .exitOverride()
    .action((_options, command: Command) => serve(() => configFromCommand(command)));
  program
    .command("sqlite")
    .description("runs a replicated SQLite database for libSQL clients (NORNICDB_HRANA_ADDR)")
    .option("--from <file>", "SQLite file from which a new database starts")
    .configureHelp({ showGlobalOptions: true })
    .action(({ from }: { from?: string }, command: Command) =>
      serve(
        () => configFromCommand(command),
        async (...args) => (await import("./sqlite.ts")).startSqlite(...args, from),
      ),
    );
  const config = program.command("config").description("shows and checks the settings");
  config
    .command("show")
    .description("prints the effective settings as YAML")
    .option("--origin", "also show where each value comes from")
    .action((options: { origin?: boolean }, command: Command) => {
      const text = renderConfig(configFromCommand(command), { origins: options.origin === true });
      process.stdout.write(text);
    });
  config
    .command("check")
    .description("validates the settings and lists every problem")
    .action((_options, command: Command) => {
      const { warnings } = withFilesChecked(configFromCommand(command));
      if (warnings.length > 0) process.stderr.write(`${renderProblems(warnings)}\n`);
      process.stdout.write("configuration ok\n");
    });
  return program;
}

export async function runProgram(): Promise<void> {
  try {
    await buildProgram().parseAsync();
  } catch (error) {
    if (error instanceof CommanderError) {
      process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.usage;
    } else if (error instanceof ConfigError) {
      process.stderr.write(`${renderProblems(error.problems)}\n`);
      process.exitCode = error instanceof MachineNotListedError ? EXIT.failed : EXIT.configuration;
    } else {
      throw error;
    }
  }
}
