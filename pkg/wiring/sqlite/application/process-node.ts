/** How a thread that uses the drivers reaches the machine's node, from its first open or listen on. */

import path from "node:path";
import { isMainThread } from "node:worker_threads";
import { adoptPolicy, checkDatabase } from "../../../files/unlisted/guard-calls.ts";
import { writePolicy } from "../../../files/unlisted/policy.ts";
import type { WritePolicy } from "../../../files/unlisted/record.ts";
import {
  beforeEndingSignal,
  beforeProcessExit,
  writeStandardError,
} from "../../../runtime/node/host-process.ts";
import { checkSqliteBinary } from "../../../runtime/node/sqlite.ts";
import { withHint } from "../../../sqlite/drivers/errors.ts";
import { LAUNCH_VARIABLE } from "../../../sqlite/drivers/link/frames.ts";
import type { DriverNode } from "../../../sqlite/drivers/node.ts";
import { pathOf } from "../../../sqlite/file/path-of.ts";
import { type ApplicationSettings, applicationSettings } from "../application-settings.ts";
import { supervisedNode } from "../client-variables.ts";
import { standardErrorLogger } from "../standard-error-logger.ts";
import { type StartedNode, startDriverNode } from "../thread/start-driver-node.ts";
import { recordOtherOpen, recordReplicatedOpen } from "./preload/unopened-file.ts";
import { isSamePath, replicatedFile } from "./replicated-path.ts";

let started: StartedNode | undefined;

/**
 * @returns undefined if the real driver must open this name
 * @throws Error if the name may be the replicated file, and the settings are missing or invalid
 */
export function nodeOf(filename: string, isCopy = false): DriverNode | undefined {
  const opened = pathOf(filename);
  if (opened === undefined) return undefined;
  const file = replicatedFile();
  if (file === undefined && supervisedNode() === undefined)
    throw new Error(
      `NORNICDB_SQLITE_FILE is not set: set it to the file to replicate, such as ${opened}`,
    );
  if (file === undefined || !isSamePath(opened, file)) {
    recordOtherOpen(path.resolve(opened));
    if (supervisedNode() === undefined)
      adoptPolicy(() => policyWithoutRun(applicationSettings(process.env)));
    if (isCopy) checkDatabase(filename, "copy");
    return undefined;
  }
  recordReplicatedOpen();
  // The application's Node.js need not be the one that this package was installed for.
  checkSqliteBinary();
  started ??= start(file);
  return started.node;
}

function policyWithoutRun({ files, config }: ApplicationSettings): WritePolicy {
  return writePolicy(files, { canList: false, mode: config.mode });
}

/**
 * Starts the node before the file is opened, so that an idle service is a member too. Invalid
 * settings are only reported, because the first open fails with them.
 */
export function startEarly(reason: "listening" | "worker"): void {
  try {
    const file = replicatedFile();
    if (file !== undefined || supervisedNode() !== undefined) started ??= start(file);
    if (reason === "listening") started?.onListening();
  } catch (error) {
    writeStandardError(`nornic-replication: The node did not start: ${withHint(error as Error)}\n`);
  }
}

function start(file: string | undefined): StartedNode {
  const supervised = supervisedNode();
  if (supervised !== undefined) {
    const launch = process.env[LAUNCH_VARIABLE];
    return startDriverNode({ ...supervised, launch, logger: standardErrorLogger() });
  }
  const settings = applicationSettings(process.env);
  adoptPolicy(() => policyWithoutRun(settings));
  const options = { file, dataDir: settings.config.dataDir, logger: settings.logger, settings };
  return isMainThread ? startInMainThread(options) : startDriverNode(options);
}

/** Stops the node before the process ends, if this process has started it. */
function startInMainThread(options: Parameters<typeof startDriverNode>[0]): StartedNode {
  let isHosting = false;
  let hasHandlers = false;
  const handleSignals = (): void => {
    if (!isHosting || hasHandlers) return;
    hasHandlers = true;
    beforeEndingSignal(stop);
  };
  const node = startDriverNode({
    ...options,
    onOpened: handleSignals,
    onHosting() {
      isHosting = true;
      // While an open blocks the thread, only the default action of a signal can end the process.
      if (!node.node.file.isBlocking) handleSignals();
      else void Promise.resolve().then(handleSignals);
    },
  });
  const stop = (): boolean => {
    try {
      node.closeBlocking();
      return true;
    } catch (error) {
      writeStandardError(`nornic-replication: The stop failed: ${withHint(error as Error)}\n`);
      return false;
    }
  };
  beforeProcessExit(stop);
  return node;
}
