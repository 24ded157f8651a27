/** The node behind an application's file, which serves every process of its machine. */

import { mkdirSync } from "node:fs";
import type { Socket } from "node:net";
import path from "node:path";
import { once } from "../../../base/index.ts";
import { messageOf } from "../../../base/message-of.ts";
import { localSocket, pipeDirectory } from "../../../data-dir/layout.ts";
import { reportApplication } from "../../../replication/client/application-status.ts";
import { listenLocal } from "../../../runtime/node/local-socket.ts";
import { systemRandom } from "../../../runtime/node/random.ts";
import { fileForms } from "../../../sqlite/drivers/link/frames.ts";
import { Pipes } from "../../../sqlite/drivers/pipe/pipes.ts";
import { LocalClients } from "../../../sqlite/drivers/server/clients.ts";
import { serveSocket } from "../../../sqlite/drivers/server/serve-socket.ts";
import { DriverService } from "../../../sqlite/drivers/server/service.ts";
import type { SqliteNode } from "../../../sqlite/node/sqlite-node.ts";
import { ReadStatus } from "../../../sqlite/remote/read-status.ts";
import type { SqliteMachine } from "../../../sqlite/replica/machine.ts";
import { LocalAdmin } from "../../local-admin.ts";
import type { ApplicationSettings } from "../application-settings.ts";
import { clientVariables } from "../client-variables.ts";
import { recordApplicationFile } from "./application-path.ts";
import { openInThisThread } from "./open-in-this-thread.ts";
import { preloadedApplication } from "./preloaded-application.ts";

/** Only `run` replicates files. */
type NodeSettings = Omit<ApplicationSettings, "files"> &
  Partial<Pick<ApplicationSettings, "files">>;

export interface HostOptions {
  /** The node belongs to `run`: it needs its socket, and no client replaces it. */
  readonly isSupervised: boolean;
}

export interface HostedNode {
  readonly node: SqliteNode;
  readonly machine: SqliteMachine;
  readonly clients: LocalClients;
  /** Settles when the node has started, which may be before the database is set up. */
  readonly started: Promise<unknown>;
  /** The database is set up, and the application's file exists if it has tables. */
  readonly ready: Promise<void>;
  /** Called when an import has replaced the database. */
  readonly importListeners: Set<() => void>;
  /** Disconnects the clients, and then closes the node. */
  close(): Promise<void>;
}

/**
 * Starts the node in the calling thread, and resolves before it has opened its log.
 * @throws Error with code `ELOCKED` if another process has the data directory
 */
export function hostApplicationNode(
  settings: NodeSettings,
  options: HostOptions,
): Promise<HostedNode> {
  const { config, logger, warnings } = settings;
  const definition = { ...settings.definition, isSupervised: options.isSupervised };
  const hosted = Promise.withResolvers<HostedNode>();
  const localAdmin = new LocalAdmin(logger);
  // The socket must be gone before the directory's lock is, or its removal could hit the next one.
  const beforeUnlock = new Set<() => void>();
  const started: Promise<unknown> = openInThisThread(config, definition, {
    logger,
    localAdmin,
    beforeUnlock,
    async onCreated(node, machine) {
      for (const line of warnings) logger.log(...line);
      const parts = { node, machine, started, localAdmin, beforeUnlock };
      hosted.resolve(await serve({ ...settings, ...options, ...parts }));
    },
  });
  started.catch(hosted.reject);
  return hosted.promise;
}

interface ServeDeps extends NodeSettings, HostOptions {
  readonly node: SqliteNode;
  readonly machine: SqliteMachine;
  readonly started: Promise<unknown>;
  readonly localAdmin: LocalAdmin;
  readonly beforeUnlock: Set<() => void>;
}

async function serve(deps: ServeDeps): Promise<HostedNode> {
  const { config, definition, node, machine, started, isSupervised } = deps;
  const location = { dataDir: config.dataDir, file: definition.from };
  const endpoint = await openEndpoint(deps, (socket) =>
    serveSocket(socket, { clients, isSupervised, file: fileForms(location) }),
  );
  if (endpoint && location.file && !definition.isTrial)
    recordApplicationFile(location.dataDir, location.file);
  const { status } = endpoint ?? {};
  const directory = path.resolve(pipeDirectory(config));
  const pipes =
    endpoint &&
    new Pipes({ ...deps, directory, writer: machine.writerCalls, random: systemRandom });
  const readLevel = config.cluster.readConsistency;
  const service = new DriverService({ ...deps, readLevel, status, pipes });
  const clients: LocalClients = new LocalClients({
    ...node.connectionDeps,
    env: clientVariables(location, deps.files),
    serverDeps: (isInProcess) => service.serverDeps(isInProcess),
  });
  if (!isSupervised)
    reportApplication(
      node.replicator,
      preloadedApplication(clients, () => !machine.feed.isClosed, definition.isTrial === true),
    );
  machine.recallReaders.add(() => {
    status?.revoke();
    clients.recall();
  });
  const endClients = once(() => {
    endpoint?.refuseClients();
    return clients.close();
  });
  const disconnect = once(() => {
    endpoint?.close();
    return endClients();
  });
  deps.beforeUnlock.add(() => void disconnect());
  // The feed also closes when the node fails. `nornicctl` must still reach it then.
  machine.feed.listeners.add(() => machine.feed.isClosed && void endClients());
  node.replicator.onEvent((event) => {
    if (event.kind === "state" && event.state === "stopping") void disconnect();
  });
  const ready = service.ready();
  ready.catch(() => {});
  const close = once(async () => void (await Promise.all([disconnect(), node.close()])));
  return {
    node,
    machine,
    clients,
    started,
    ready,
    close,
    importListeners: machine.importListeners,
  };
}

/** @returns undefined if the volume has no sockets. Without `run`, the node then serves one thread. */
async function openEndpoint(
  { config, logger, isSupervised, localAdmin }: ServeDeps,
  onClient: (socket: Socket) => void,
): Promise<{ readonly status: ReadStatus; refuseClients(): void; close(): void } | undefined> {
  const file = localSocket(config);
  const sockets = new Set<Socket>();
  let servesClients = true;
  const onConnection = (socket: Socket): void => {
    sockets.add(socket);
    socket.on("error", () => {}).on("close", () => sockets.delete(socket));
    socket.once("data", (first: Buffer) => {
      socket.pause().unshift(first);
      if (first[0] !== 0) return void localAdmin.accept(socket);
      if (!servesClients) return void socket.destroy();
      onClient(socket);
      socket.resume();
    });
  };
  let opened: ReadStatus | undefined;
  try {
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    const status = new ReadStatus(
      config.dataDir,
      Buffer.from(systemRandom.bytes(4)).readUInt32LE(),
    );
    opened = status;
    const listener = await listenLocal(file, onConnection);
    const close = (): void => {
      listener.close();
      for (const socket of sockets) socket.destroy();
    };
    const refuseClients = (): void => {
      servesClients = false;
      status.close();
    };
    return { status, refuseClients, close };
  } catch (error) {
    opened?.close();
    if (isSupervised) throw error;
    const text = `[sqlite] No other process or thread can open the database, because the socket ${file} cannot be created (${messageOf(error)}): use a data directory on a local volume`;
    logger.log("warn", "sqlite_socket_unavailable", text);
    return undefined;
  }
}
