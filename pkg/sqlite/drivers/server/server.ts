import { existsSync } from "node:fs";
import type { Logger } from "../../../runtime/index.js";
import type { SqliteNode } from "../../database.js";
import type { ReadPass } from "../../remote/reader-permit.js";
import type { ConnectionDeps } from "../../session/deps.js";
import { whileApplying } from "../../session/long-call.js";
import { closedError } from "../../thread.js";
import type { SqlParams } from "../../values.js";
import { DRIVER_LIMITS } from "../limits.js";
import type { DriverCalls, HandleOptions, SessionResponse } from "../protocol.js";
import { acrossOutage } from "./outage.js";
import { DriverSession } from "./session.js";
import { ThreadLock } from "./thread-lock.js";

interface ServerDeps {
  readonly node: SqliteNode;
  /** Settles when the node has started. */
  readonly started: Promise<unknown>;
  readonly logger: Logger;
  /** The path that the application opens. */
  readonly from: string | undefined;
  /** A barrier in addition to that of the read level. */
  readonly beforeRead: (() => Promise<void>) | undefined;
}

/** In the node's thread: serves the handles of the drivers. */
export class DriverServer implements DriverCalls {
  readonly #deps: ServerDeps;
  readonly #connectionDeps: ConnectionDeps;
  readonly #lock: ThreadLock;
  readonly #sessions = new Map<number, DriverSession>();
  #ready: Promise<void> | undefined;
  #hasOpened = false;
  #isStopping = false;

  constructor(deps: ServerDeps) {
    const shared = deps.node.connectionDeps;
    this.#deps = deps;
    this.#lock = new ThreadLock(shared);
    this.#connectionDeps = {
      ...shared,
      resolveMs: DRIVER_LIMITS.outageTimeouts * shared.commitTimeoutMs,
      async withReaders(options, read) {
        await deps.beforeRead?.();
        return shared.withReaders(options, read);
      },
    };
  }

  async open(handle: number, options: HandleOptions): Promise<void> {
    this.#ready ??= this.#awaitSetup();
    await this.#ready;
    if (options.mustExist && !(await this.#exists()))
      throw new Error("the database is empty, and this mode does not create it");
    this.#hasOpened = true;
    this.#sessions.set(handle, new DriverSession(this.#connectionDeps, this.#lock, options));
  }

  execute(handle: number, sql: string, params: SqlParams): Promise<SessionResponse> {
    return this.#session(handle).execute(sql, params);
  }

  describe(handle: number, sql: string): Promise<SessionResponse> {
    return this.#session(handle).describe(sql);
  }

  async close(handle: number): Promise<void> {
    await this.#sessions.get(handle)?.close();
    this.#sessions.delete(handle);
  }

  barrier(needsMemory: boolean, level?: "LEADER"): Promise<ReadPass> {
    const deps = this.#connectionDeps;
    const mayWait = (): boolean => !this.#isStopping;
    const pass = async (): Promise<ReadPass> => {
      await this.#deps.beforeRead?.();
      return this.#deps.node.passBarrier({ level }, needsMemory);
    };
    return acrossOutage(deps, mayWait, () => whileApplying(deps, mayWait, pass));
  }

  async ping(): Promise<void> {}

  async stop(): Promise<void> {
    this.#isStopping = true;
    const closed = [...this.#sessions.keys()].map((handle) => this.close(handle));
    await Promise.all([...closed, this.#deps.node.close()]);
  }

  /** Some programs create their schema only after an open has failed. */
  async #exists(): Promise<boolean> {
    const { node, from } = this.#deps;
    if (this.#hasOpened || (from !== undefined && existsSync(from))) return true;
    await this.barrier(false);
    return (await node.query("SELECT 1 FROM sqlite_schema LIMIT 1")).length > 0;
  }

  #session(handle: number): DriverSession {
    const session = this.#sessions.get(handle);
    if (session === undefined) throw closedError();
    return session;
  }

  async #awaitSetup(): Promise<void> {
    const { node, started, logger } = this.#deps;
    const { timers } = this.#connectionDeps;
    const warn = (): void => {
      cancel = timers.after(DRIVER_LIMITS.setupWarningMs, warn);
      try {
        const reason = node.pendingSetup();
        if (reason)
          logger.log(
            "warn",
            "sqlite_open_waiting",
            `[sqlite] The application waits, because ${reason}`,
          );
      } catch {
        // The setup has failed, which `ready` reports.
      }
    };
    let cancel = timers.after(DRIVER_LIMITS.setupWarningMs, warn);
    await started.then(() => node.ready()).finally(() => cancel());
  }
}
