import { parseArgs } from "node:util";
import { parseDurationMs } from "../../pkg/base/duration.ts";
import { portOf } from "../../pkg/runtime/node/listening-port.ts";
import type { SupervisorSettings } from "../../pkg/supervisor/core/state.ts";

export const HELP = `usage: nornic-replication run [options] -- COMMAND…

Starts this machine's member, and then runs COMMAND. The member replicates the paths in
NORNICDB_FILES, and the database in NORNICDB_SQLITE_FILE; a standalone one needs neither. A command
that fails or hangs is restarted. The member's settings are the usual NORNICDB_ variables.

  --instances one|all       run COMMAND only on the leader (default), or on every member
  --health-path PATH        COMMAND serves only while GET PATH on PORT succeeds
  --start-timeout DURATION  restart a server that has not begun to serve (default: 10m; or off)
  --hang-timeout DURATION   restart a server that has ceased to serve (default: 60s; or off)
  --stop-timeout DURATION   how long COMMAND may take to stop, before SIGKILL (default: 10s)
  --once                    run COMMAND once through this machine's running member, and exit
                            with its status; for migrations and scripts

  NORNICDB_FILES=data nornic-replication run -- node app.js
`;

const OPTIONS = {
  instances: { type: "string" },
  "health-path": { type: "string" },
  "start-timeout": { type: "string" },
  "hang-timeout": { type: "string" },
  "stop-timeout": { type: "string" },
  once: { type: "boolean" },
  help: { type: "boolean", short: "h" },
} as const;

export interface RunOptions extends SupervisorSettings {
  readonly command: readonly string[];
  readonly instances: "one" | "all";
  readonly healthPath: string | undefined;
  readonly isOnce: boolean;
}

/**
 * @returns undefined for `--help`
 * @throws Error for invalid arguments
 */
export function parseRunOptions(args: readonly string[]): RunOptions | undefined {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  const command = args.slice(end + 1);
  const own = { args: args.slice(0, end), options: OPTIONS };
  // Only the lenient parser gets past the options of a command that lacks its `--`.
  const [stray] = parseArgs({ ...own, strict: false }).positionals;
  if (stray !== undefined)
    throw new Error(`Unexpected argument ${stray}: put -- before the command`);
  const { values } = parseArgs(own);
  if (values.help) return undefined;
  if (!command[0])
    throw new Error("Missing command after --. For a member without one, use nornicd sqlite");
  const { instances = "one", "stop-timeout": timeout = "10s", once: isOnce = false } = values;
  if (instances !== "one" && instances !== "all")
    throw new Error(`--instances: expected one or all; got ${instances}`);
  if (isOnce && values.instances !== undefined)
    throw new Error("--instances: --once runs the command on this machine only");
  const stopTimeoutMs = parseDurationMs(timeout);
  if (stopTimeoutMs === undefined)
    throw new Error(`--stop-timeout: expected a duration such as 30s; got ${timeout}`);
  return { command, instances, stopTimeoutMs, isOnce, ...servingOptions(values, isOnce) };
}

type ServingFlag = "health-path" | "start-timeout" | "hang-timeout";

function servingOptions(
  values: Partial<Record<ServingFlag, string>>,
  isOnce: boolean,
): Pick<
  RunOptions,
  "port" | "needsNoListener" | "healthPath" | "startTimeoutMs" | "hangTimeoutMs"
> {
  const port = portOf(process.env.PORT);
  for (const flag of ["health-path", "start-timeout", "hang-timeout"] as const) {
    if (values[flag] === undefined) continue;
    if (isOnce) throw new Error(`--${flag}: --once does not watch its command`);
    if (port === undefined && flag === "health-path")
      throw new Error(`--${flag}: set the variable PORT to the port on which the command listens`);
  }
  const healthPath = values["health-path"];
  if (healthPath !== undefined && !/^\/[!-~]*$/.test(healthPath))
    throw new Error(`--health-path: expected a path such as /healthz; got ${healthPath}`);
  const limitOf = (flag: ServingFlag): number | undefined => {
    const text = values[flag];
    if (text === undefined) return undefined;
    const ms = text === "off" ? Number.POSITIVE_INFINITY : parseDurationMs(text);
    if (!ms) throw new Error(`--${flag}: expected a duration such as 90s, or off; got ${text}`);
    return ms;
  };
  return {
    port,
    needsNoListener: process.env.PORT === "0",
    healthPath,
    startTimeoutMs: limitOf("start-timeout"),
    hangTimeoutMs: limitOf("hang-timeout"),
  };
}
