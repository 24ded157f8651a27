import { EXIT } from "../../../exit-codes.ts";
import { toFailure } from "../../failure.ts";
import type { CommandResult } from "../../output.ts";
import type { Context } from "./context.ts";
import { endpointOf } from "./diagnose.ts";
import { commandLine, type Step } from "./plan.ts";

/** Runs a `nornicctl` command line in this process. */
export type RunCommand = (args: readonly string[]) => Promise<CommandResult>;

/** Runs the steps in order, up to the first one that fails. */
export async function execute(
  context: Context,
  steps: readonly Step[],
  run: RunCommand,
): Promise<readonly CommandResult[]> {
  const results: CommandResult[] = [];
  for (const step of steps) {
    const flags = await flagsOf(context, step);
    const result = await run([...step.args, ...flags]).catch((error: unknown) => {
      const failure = toFailure(error);
      const position = `step ${results.length + 1} of ${steps.length}, ${commandLine(step)}`;
      throw failure.withMessage(`${position}: ${failure.message}`);
    });
    results.push({ ...result, text: `\n$ ${commandLine(step)}\n${result.text}` });
    if (result.exit !== EXIT.ok) return results;
  }
  return results;
}

async function flagsOf(context: Context, { via }: Step): Promise<readonly string[]> {
  const { config, dataDir, token, caFile, tlsServerName } = context.options;
  const flags =
    via === "files"
      ? { config, "data-dir": dataDir }
      : {
          endpoint: await endpointOf(context),
          token,
          "ca-file": caFile,
          "tls-server-name": tlsServerName,
        };
  return Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : `--${name}=${value}`,
  );
}
