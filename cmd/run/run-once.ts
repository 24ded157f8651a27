import type { Socket } from "node:net";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../pkg/base/message-of.ts";
import { localSocket } from "../../pkg/data-dir/layout.ts";
import { writeStandardError } from "../../pkg/runtime/node/host-process.ts";
import { connectLocal } from "../../pkg/runtime/node/local-socket.ts";
import { codeOf } from "../../pkg/runtime/node/system-error.ts";
import {
  type ApplicationSettings,
  clientEnvironment,
} from "../../pkg/wiring/sqlite/application-settings.ts";
import { EXIT } from "../exit-codes.ts";
import type { RunOptions } from "./command-line.ts";
import { type Synchronized, synchronizeFiles } from "./once-files.ts";
import { handleSignals } from "./signals.ts";
import { describeExit, startCommand } from "./start-command.ts";

/** A script may run `--once` right after it has started the member. */
const NODE_WAIT = { pollMs: 100, pollsMax: 50 };
/** As in a shell. */
const STATUS = { notExecutable: 126, notFound: 127, signalBase: 128 };

/** @returns the command's exit status */
export async function runOnce(options: RunOptions, settings: ApplicationSettings): Promise<number> {
  const { dataDir } = settings.config;
  if (!(await awaitNode(localSocket(settings.config)))) {
    writeStandardError(
      `nornic-replication: The command was not run, because no node runs in ${dataDir}; use the settings and the directory of a running member\n`,
    );
    return EXIT.unreachable;
  }
  if (settings.files.listed.length === 0) return runCommand(options, settings);
  const synchronize = (outcome: string): Promise<Synchronized> =>
    synchronizeFiles(localSocket(settings.config)).catch((error: unknown) => {
      throw new Error(`${outcome}: ${messageOf(error)}`);
    });
  const { setAsideCount, runsOn } = await synchronize("The command was not run");
  if (runsOn)
    writeStandardError(
      `nornic-replication: The application runs on ${runsOn}. Run a command that writes listed files there, because this member sets such changes aside\n`,
    );
  const node = await connectLocal(localSocket(settings.config));
  const status = await runCommand(options, settings, node).finally(() => node.destroy());
  const after = await synchronize("The command has run, but its files may not be replicated");
  if (after.setAsideCount === setAsideCount) return status;
  const kept = settings.definition.from ? " Its writes to the named database stay." : "";
  writeStandardError(
    `nornic-replication: The command has changed replicated files on a member that does not run the application, so they were set aside.${kept} To keep the files, see nornicctl files list --set-aside, and run nornicctl files publish SET\n`,
  );
  return status || EXIT.failed;
}

async function runCommand(
  { command, stopTimeoutMs }: RunOptions,
  settings: ApplicationSettings,
  node?: Socket,
): Promise<number> {
  const kill = (): void => processes.signal("SIGKILL");
  handleSignals({
    kill,
    forward: (signal) => processes.signal(signal),
    stop(signal) {
      processes.signal(signal);
      setTimeout(kill, stopTimeoutMs);
    },
  });
  const processes = startCommand(command, clientEnvironment(settings), { isAttached: true });
  // A node that dies during a cut leaves the command suspended.
  node?.resume().on("close", () => processes.signal("SIGCONT"));
  const exit = await processes.exited;
  setTimeout(kill, stopTimeoutMs);
  await processes.gone;
  if ("code" in exit) return exit.code;
  if ("signal" in exit) return STATUS.signalBase + constants.signals[exit.signal];
  writeStandardError(`nornic-replication: The command ${describeExit(exit)}\n`);
  return exit.error.code === "ENOENT" ? STATUS.notFound : STATUS.notExecutable;
}

/** @throws Error if this user may not open the socket */
async function awaitNode(socket: string): Promise<boolean> {
  for (let polls = 0; polls < NODE_WAIT.pollsMax; polls += 1) {
    try {
      (await connectLocal(socket)).destroy();
      return true;
    } catch (error) {
      if (codeOf(error) === "EACCES")
        throw new Error(`this user may not open ${socket}: run the command as the node's user`);
    }
    await sleep(NODE_WAIT.pollMs);
  }
  return false;
}
