/** `nornic-replication run`. It loads neither the graph, the launcher nor the simulator. */

import { messageOf } from "../../pkg/base/message-of.ts";
import { ConfigError, MachineNotListedError, renderProblems } from "../../pkg/config/index.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import { writeStandardError } from "../../pkg/runtime/node/host-process.ts";
import { applicationSettings } from "../../pkg/wiring/sqlite/application-settings.ts";
import { EXIT } from "../exit-codes.ts";
import { HELP, parseRunOptions, type RunOptions } from "./command-line.ts";
import { runOnce } from "./run-once.ts";

/** @returns the exit code */
export async function runCommand(args: readonly string[]): Promise<number> {
  let options: RunOptions | undefined;
  try {
    options = parseRunOptions(args);
  } catch (error) {
    return fail(EXIT.usage, `${messageOf(error)}; see run --help`);
  }
  if (options === undefined) {
    process.stdout.write(HELP);
    return EXIT.ok;
  }
  if (process.platform === "win32")
    return fail(
      EXIT.configuration,
      "run is not supported on Windows, because it needs Unix sockets and process groups. Use WSL or a container, or start a single process with node --require nornic-replication/register",
    );
  try {
    const settings = applicationSettings(process.env);
    if (options.isOnce) return await runOnce(options, settings);
    const { runMember } = await import("./run-member.ts");
    return await runMember(options, settings);
  } catch (error) {
    if (error instanceof MachineNotListedError)
      return fail(EXIT.failed, renderProblems(error.problems));
    if (error instanceof ConfigError)
      return fail(EXIT.configuration, renderProblems(error.problems));
    if (!(error instanceof ReplicationError)) return fail(EXIT.failed, messageOf(error));
    const { hint, field } = error.details;
    // A service manager does not restart after a configuration error, and this address may come up late.
    const isSetting = error.code === "INVALID" && field !== "NORNICDB_CLUSTER_BIND_ADDR";
    const text = hint === undefined ? error.message : `${error.message}; ${hint}`;
    return fail(isSetting ? EXIT.configuration : EXIT.failed, text);
  }
}

function fail(code: number, text: string): number {
  writeStandardError(`nornic-replication: ${text}\n`);
  return code;
}
