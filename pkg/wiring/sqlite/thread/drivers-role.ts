import { messageOf } from "../../../base/message-of.ts";
import { localSocket } from "../../../data-dir/layout.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { Cancel } from "../../../runtime/index.ts";
import { groupOwner } from "../../../runtime/node/group-owner.ts";
import { connectLocal } from "../../../runtime/node/local-socket.ts";
import { isRunning } from "../../../runtime/node/processes.ts";
import { systemRandom } from "../../../runtime/node/random.ts";
import { codeOf } from "../../../runtime/node/system-error.ts";
import { systemTimers } from "../../../runtime/node/time.ts";
import { withHint } from "../../../sqlite/drivers/errors.ts";
import { DRIVER_LIMITS } from "../../../sqlite/drivers/limits.ts";
import { fileForms, type Hello, LINK_VERSION } from "../../../sqlite/drivers/link/frames.ts";
import {
  type ConnectionEvents,
  DriverLink,
  type NodeConnection,
} from "../../../sqlite/drivers/link/link.ts";
import { connectToNode } from "../../../sqlite/drivers/link/socket-connection.ts";
import type { DriverCall } from "../../../sqlite/drivers/protocol.ts";
import { invalid } from "../../../sqlite/errors.ts";
import { takeHasRead } from "../../../sqlite/remote/local-reads.ts";
import { NO_RESPONSE } from "../../../sqlite/remote/protocol.ts";
import { requestNodeFromMainThread } from "../main-thread-node.ts";
import type { DriversRole, Post, RunningRole } from "./thread-messages.ts";

/** The errors of a socket on which no node listens at present. */
const NO_LISTENER = ["ENOENT", "ENOTDIR", "ECONNREFUSED", "ECONNRESET", "EAGAIN"];

/** Beside a thread of the application: sends the calls of its drivers to the machine's node. */
export function serveDrivers(role: DriversRole, post: Post): RunningRole {
  const finder = new NodeFinder(role, post);
  let opens = 0;
  let cancelWatch: Cancel | undefined;
  /** Until the thread has responded to a probe. The node cannot see the reads that it runs itself. */
  const watchReads = (): void => {
    cancelWatch?.();
    cancelWatch = systemTimers.after(DRIVER_LIMITS.probeMs / 2, () => {
      if (takeHasRead(role.isReading)) void link.call("alive", [true]);
      watchReads();
    });
  };
  const link = new DriverLink({
    timers: systemTimers,
    clientId: Buffer.from(systemRandom.bytes(9)).toString("base64url"),
    connect: (events) => finder.connect(events),
    absence: () => finder.absence(),
    onRefusal(error) {
      // Otherwise the open reports it.
      if (opens > 0) return;
      const text = `[sqlite] This process has no node: ${withHint(error as Error)}`;
      post({ kind: "log", line: ["error", "sqlite_setup_failed", text] });
    },
    notify(kind) {
      if (kind === "probe") watchReads();
      if (kind === "disconnected") finder.onDisconnected();
      post(kind === "disconnected" ? { kind: "recall", isDisconnected: true } : { kind });
    },
  });
  return {
    onMessage(message) {
      if (message.kind !== "call") return;
      if (message.method === "alive" || message.method === "stop") cancelWatch?.();
      const isOpen = Number(message.method === "open");
      opens += isOpen;
      void link.call(message.method as DriverCall[0], message.args).then((response) => {
        if (message.id !== NO_RESPONSE) post({ kind: "response", id: message.id, ...response });
        // A failed start rejects the open and ends the connection in one turn, in either order.
        if (isOpen) systemTimers.soon(() => (opens -= 1));
      });
    },
  };
}

/** Connects to the node that runs, and otherwise starts one if this thread may. */
class NodeFinder {
  readonly #role: DriversRole;
  readonly #post: Post;
  readonly #hello: Hello;
  /** The process of `run`. */
  readonly #owner = groupOwner();
  /** False once a start has failed, or the node has belonged to `run`. */
  #mayStart: boolean;
  #obstacle: string | undefined;
  #isEnding = false;

  constructor(role: DriversRole, post: Post) {
    const { isMainThread, launch } = role;
    this.#role = role;
    this.#post = post;
    this.#mayStart = role.host !== undefined;
    const file = fileForms(role);
    this.#hello = { version: LINK_VERSION, pid: process.pid, isMainThread, launch, file };
  }

  async connect(events: ConnectionEvents): Promise<NodeConnection | undefined> {
    const file = localSocket(this.#role);
    const socket = await connectLocal(file).catch((error: unknown) => {
      if (codeOf(error) === "EACCES")
        throw invalid(`this user may not open ${file}: run the program as the node's user`);
      if (!NO_LISTENER.includes(codeOf(error) ?? "")) this.#obstacle = messageOf(error);
    });
    const connection = socket ? await this.#greet(socket, events) : undefined;
    if (connection !== undefined) return connection;
    // A launch cannot outlive its node, which was listening before the command started.
    this.onDisconnected();
    return socket || !this.#mayStart ? undefined : this.#start(events);
  }

  /**
   * Ends a process whose launch has ended, because it would keep the port of its successor. A second
   * SIGTERM would cut its shutdown short, so it sends none while `run` can signal this process.
   */
  onDisconnected(): void {
    if (this.#role.launch === undefined || this.#isEnding) return;
    this.#isEnding = true;
    // A killed `run` closes its socket before it has ended.
    const terminateIfOrphaned = (): void => {
      if (this.#owner !== undefined && isRunning(this.#owner))
        systemTimers.after(DRIVER_LIMITS.connectPollMs, terminateIfOrphaned);
      else process.kill(process.pid, "SIGTERM");
    };
    terminateIfOrphaned();
    systemTimers.after(DRIVER_LIMITS.orphanExitMs, () => process.kill(process.pid, "SIGKILL"));
  }

  absence(): ReplicationError {
    const cause = this.#obstacle ?? `no node runs in ${this.#role.dataDir}`;
    const hint = this.#mayStart ? undefined : "start it with nornic-replication run";
    return new ReplicationError("CLOSED", `the call was not run: ${cause}`, { hint });
  }

  async #greet(
    socket: Parameters<typeof connectToNode>[0],
    events: ConnectionEvents,
  ): Promise<NodeConnection | undefined> {
    try {
      const connection = await connectToNode(socket, this.#hello, events);
      if (connection?.isSupervised) this.#mayStart = false;
      return connection;
    } catch (error) {
      this.#mayStart = false;
      this.onDisconnected();
      throw error;
    }
  }

  async #start(events: ConnectionEvents): Promise<NodeConnection | undefined> {
    const { host, isMainThread, file } = this.#role;
    if (host === undefined || !isMainThread) {
      if (requestNodeFromMainThread()) return undefined;
      throw invalid(
        `no node serves ${file}, and a worker thread cannot start one: use the preload, or open the file in the main thread first`,
      );
    }
    const onLost = (refusal?: unknown): void => {
      this.#mayStart = false;
      events.onLost(refusal);
    };
    try {
      const { hostInThread } = await import("./host-in-thread.ts");
      return await hostInThread(host, this.#hello, this.#post, { ...events, onLost });
    } catch (error) {
      this.#obstacle = messageOf(error);
      // Another process is starting or stopping the node.
      if (codeOf(error) === "ELOCKED") return undefined;
      this.#mayStart = false;
      throw error;
    }
  }
}
