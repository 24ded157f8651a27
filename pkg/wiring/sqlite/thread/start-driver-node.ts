import path from "node:path";
import { isMainThread } from "node:worker_threads";
import { once } from "../../../base/index.ts";
import { pipeDirectory, sqliteFile } from "../../../data-dir/layout.ts";
import type { Logger } from "../../../runtime/index.ts";
import { systemClock } from "../../../runtime/node/time.ts";
import { withoutPreloads } from "../../../runtime/node/without-preloads.ts";
import { DriverNode } from "../../../sqlite/drivers/node.ts";
import { StatusView } from "../../../sqlite/remote/read-status.ts";
import type { ApplicationSettings } from "../application-settings.ts";
import type { NodeLocation } from "../client-variables.ts";
import { severalWriters } from "../file-settings.ts";
import { startNodeThread } from "./start-node-thread.ts";
import { type DriversRole, packConfig } from "./thread-messages.ts";

export interface DriverNodeOptions extends NodeLocation {
  readonly logger: Logger;
  /** With them, the node is started if none runs. */
  readonly settings?: ApplicationSettings | undefined;
  readonly launch?: string | undefined;
  /** Called when the node has been created in this process. */
  readonly onHosting?: () => void;
  readonly onOpened?: () => void;
}

export interface StartedNode {
  readonly node: DriverNode;
  /** Tells the node that this process has listened on a port. */
  onListening(): void;
  close(): Promise<void>;
  /** Like `close`, for a process that is exiting. */
  closeBlocking(): void;
}

/** Starts the drivers' thread, which does not keep the process alive, and returns at once. */
export function startDriverNode(options: DriverNodeOptions): StartedNode {
  const { dataDir, file, launch, logger, settings } = options;
  const host = settings && packSettings(settings);
  const isReading = new Uint8Array(new SharedArrayBuffer(1));
  const role = { kind: "drivers", dataDir, file, launch, isMainThread, host, isReading } as const;
  // The writer's thread inherits this option, and needs it for its pipes.
  const threadOptions = { ...withoutPreloads(), trackUnmanagedFds: !(host && isMainThread) };
  const { worker, client } = startNodeThread(role, logger, threadOptions);
  worker.unref();
  const node = new DriverNode({
    client,
    onOpened: options.onOpened,
    path: path.resolve(sqliteFile({ dataDir })),
    pipeDirectory: path.resolve(pipeDirectory({ dataDir })),
    isLaunched: launch !== undefined,
    isReading,
    clock: systemClock,
    openStatus: () => new StatusView(dataDir),
  });
  client.onOther = ({ kind }) => {
    if (kind === "hosting") options.onHosting?.();
    // A blocked thread reads this message too, but runs the callback only when it has yielded.
    else if (kind === "probe")
      void Promise.resolve().then(() => node.channel.tellLink("alive", []));
  };
  return {
    node,
    onListening: () => node.channel.tellLink("listening", []),
    close: once(() => node.run(node.stop())),
    closeBlocking: () => node.block(node.stop()),
  };
}

function packSettings(settings: ApplicationSettings): DriversRole["host"] {
  if (settings.files.listed.length > 0) throw severalWriters("the preload alone");
  const { transactions: _transactions, ...definition } = settings.definition;
  const { config, warnings, files } = settings;
  return { config: packConfig(config), definition, warnings, files };
}
