import { printable } from "../../pkg/base/printable.ts";
import type { Config } from "../../pkg/config/index.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import { paceCollector } from "../../pkg/runtime/node/collector-pace.ts";
import { writeStandardError } from "../../pkg/runtime/node/host-process.ts";
import { containerLimitBytes } from "../../pkg/runtime/node/process-memory.ts";
import { systemClock, systemTimers } from "../../pkg/runtime/node/time.ts";
import { awaitFirstStart } from "../../pkg/supervisor/first-start.ts";
import { Supervisor } from "../../pkg/supervisor/supervisor.ts";
import type { applicationSettings } from "../../pkg/wiring/sqlite/application-settings.ts";
import { severalWriters } from "../../pkg/wiring/sqlite/file-settings.ts";
import {
  ApplicationFiles,
  checkListedPaths,
} from "../../pkg/wiring/sqlite/node/application-files.ts";
import {
  type HostedNode,
  hostApplicationNode,
} from "../../pkg/wiring/sqlite/node/application-node.ts";
import { EXIT } from "../exit-codes.ts";
import { AbandonedStatement } from "./abandoned-statement.ts";
import type { RunOptions } from "./command-line.ts";
import { CommandLauncher } from "./launcher.ts";
import { handleSignals } from "./signals.ts";

/** As in `nornicd`. */
const CLOSE_TIMEOUT_MS = 10_000;

/** The node's default logger omits starts, and prints each warning only once. */
const PLAIN_LOGGER: Logger = {
  log: (_level, event, message) =>
    writeStandardError(`nornic-replication: [${event}] ${printable(message)}\n`),
  child: () => PLAIN_LOGGER,
};

/**
 * Runs the node and supervises the command, until a signal, the command's success or a failure of the
 * node.
 * @returns the exit code
 * @throws Error if the node cannot start
 */
export async function runMember(
  options: RunOptions,
  settings: ReturnType<typeof applicationSettings>,
): Promise<number> {
  const { instances } = options;
  const { config, isLogLevelSet } = settings;
  const logger = isLogLevelSet ? settings.logger : PLAIN_LOGGER;
  if (instances === "one") checkSinglePrimary(config);
  else if (settings.files.listed.length > 0) throw severalWriters("--instances all");
  checkListedPaths(settings, options.command);
  let launcher: CommandLauncher | undefined;
  let supervisor: Supervisor | undefined;
  // Until the node exists, it has nothing to hand over, and may be waiting for its directory's lock.
  handleSignals({
    stop: (signal) => (supervisor ? supervisor.stop(signal) : process.exit(EXIT.ok)),
    kill: () => supervisor?.kill(),
    forward: (signal) => launcher?.instance?.signal(signal),
  });
  // The application shares the container.
  const limitBytes = config.memoryBytes || (containerLimitBytes() ?? Infinity) / 2;
  paceCollector(0, () => limitBytes);
  const hosted = await hostApplicationNode(settings, { isSupervised: true });
  const closeAndThrow = async (error: unknown): Promise<never> => {
    // The cause of a failed start matters more than its consequences.
    await hosted.close().catch(() => {});
    throw error;
  };
  const files = await ApplicationFiles.open(hosted, settings, logger, instances === "one").catch(
    closeAndThrow,
  );
  const hasTables = async (): Promise<boolean> => (await progressOf(hosted.node)) > 0;
  launcher = new CommandLauncher({ hosted, files, settings, options, logger, hasTables });
  const statement = new AbandonedStatement(hosted, logger);
  const started = new Supervisor({
    node: hosted.node,
    instances,
    settings: options,
    launcher,
    logger,
    clock: systemClock,
    timers: systemTimers,
    hasAutomaticFailover: config.mode !== "ha_standby" || config.ha.autoFailover,
    onWriterLost: () => statement.startGrace(),
  });
  supervisor = started;
  hosted.importListeners.add(() => started.onImported());
  let isBlocked = false;
  void statement.overdue.then(() => {
    isBlocked = true;
    started.stop("SIGTERM");
  });
  const code = await supervise(hosted, started, instances).catch(closeAndThrow);
  started.stop("SIGTERM");
  await started.stopped;
  if (isBlocked) statement.killIfRunning();
  setTimeout(() => {
    const text = `Shutdown timed out after ${CLOSE_TIMEOUT_MS / 1_000} s: exiting now. No acknowledged write is lost`;
    logger.log("error", "stop_forced", text);
    statement.killIfRunning();
    process.exit(EXIT.internal);
  }, CLOSE_TIMEOUT_MS);
  await hosted.close();
  return isBlocked ? EXIT.internal : code;
}

/** @throws Error if the database cannot be set up */
function supervise(
  { node, ready }: HostedNode,
  supervisor: Supervisor,
  instances: RunOptions["instances"],
): Promise<number> {
  let isReady = false;
  return new Promise((resolve, reject) => {
    void supervisor.stopped.then(() => resolve(EXIT.ok));
    ready
      .then(async () => {
        isReady = true;
        if (instances === "all") {
          await awaitFirstStart({
            clock: systemClock,
            timers: systemTimers,
            isLeader: () => node.replicator.isLeader(),
            progress: () => progressOf(node),
          });
        }
        supervisor.start();
      })
      .catch(reject);
    node.replicator.onEvent((event) => {
      if (event.kind !== "state") return;
      // A node also stops when its start fails, which `ready` then explains.
      if (event.state === "failed" || (event.state === "stopping" && isReady))
        resolve(EXIT.internal);
    });
  });
}

/** The setup itself writes, so only the schema shows whether the database is new. */
async function progressOf(node: HostedNode["node"]): Promise<number> {
  const read = node.query("SELECT 1 FROM sqlite_schema LIMIT 1", [], { level: "ONE" });
  // A read that fails, as during a snapshot's installation, only prolongs a bounded wait.
  const tables = await read.catch(() => []);
  return tables.length === 0 ? 0 : (await node.replicator.health()).appliedIndex;
}

function checkSinglePrimary({ mode, ha }: Config): void {
  if (mode !== "ha_standby" || ha.arbiter !== "peer" || ha.partitionPolicy !== "availability")
    return;
  throw new ReplicationError(
    "INVALID",
    "with cluster.ha.partition_policy: availability, a partition can leave two primaries, and each would run the command",
    { hint: "set it to consistency and add a witness, or pass --instances all" },
  );
}
