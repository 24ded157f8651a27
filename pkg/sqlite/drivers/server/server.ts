import type { ConnectionOptions } from "../../api/connection.ts";
import { closedError } from "../../replica/thread.ts";
import type { ConnectionDeps } from "../../session/deps.ts";
import { whileApplying } from "../../session/retries.ts";
import type { Pipes } from "../pipe/pipes.ts";
import type {
  DriverCalls,
  DriverPass,
  HandleOptions,
  SavedSession,
  SessionResponse,
  SessionState,
} from "../protocol.ts";
import { acrossOutage } from "./outage.ts";
import { DriverSession } from "./session.ts";
import { ThreadLock } from "./thread-lock.ts";

export interface ServerDeps {
  readonly connectionDeps: ConnectionDeps;
  /** The options of every write. */
  readonly write?: ConnectionOptions["write"];
  /** Waits for the node's setup. Rejects if the handle must not open. */
  beforeOpen(options: HandleOptions): Promise<void>;
  passBarrier(needsMemory: boolean, level: "LEADER" | undefined): Promise<DriverPass>;
  /** Called before the client learns the result of a statement. */
  afterStatement(): void;
  readonly pipes?: Pick<Pipes, "create"> | undefined;
}

/** In the node's thread: serves the handles of one thread of the application. */
export class DriverServer implements Omit<DriverCalls, "alive" | "listening" | "pipe" | "stop"> {
  readonly #deps: ServerDeps;
  readonly #lock: ThreadLock;
  readonly #sessions = new Map<number, DriverSession>();
  #isClosed = false;

  constructor(deps: ServerDeps) {
    this.#deps = deps;
    this.#lock = new ThreadLock(deps.connectionDeps);
  }

  /** With `direct`, the client may be waiting for a statement that it has sent through its pipe. */
  get states(): SessionState[] {
    return [...this.#sessions.values()].map((session) => session.state);
  }

  async open(handle: number, options: HandleOptions, saved?: SavedSession): Promise<void> {
    const { connectionDeps, beforeOpen, write } = this.#deps;
    await beforeOpen(options);
    if (this.#isClosed) throw closedError();
    const session = new DriverSession(connectionDeps, this.#lock, options, write);
    if (saved !== undefined) session.resume(saved);
    this.#sessions.set(handle, session);
  }

  execute(...[handle, ...args]: Parameters<DriverCalls["execute"]>): Promise<SessionResponse> {
    return this.#session(handle)
      .execute(...args)
      .finally(this.#deps.afterStatement);
  }

  markRead(handle: number, index: number): void {
    this.#sessions.get(handle)?.markRead(index);
  }

  endRead(handle: number): void {
    this.#sessions.get(handle)?.endRead();
  }

  describe(handle: number, sql: string): Promise<SessionResponse> {
    return this.#session(handle).describe(sql);
  }

  settle(handle: number): Promise<SessionResponse> {
    return this.#session(handle).settle();
  }

  async close(handle: number): Promise<void> {
    await this.#sessions.get(handle)?.close();
    this.#sessions.delete(handle);
  }

  barrier(needsMemory: boolean, level?: "LEADER"): Promise<DriverPass> {
    const { connectionDeps: deps, passBarrier } = this.#deps;
    const mayWait = (): boolean => !this.#isClosed;
    const pass = (): Promise<DriverPass> => passBarrier(needsMemory, level);
    return acrossOutage(deps, () => whileApplying(deps, mayWait, pass), mayWait);
  }

  async closeAll(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#sessions.keys()].map((handle) => this.close(handle)));
  }

  #session(handle: number): DriverSession {
    const session = this.#sessions.get(handle);
    if (session === undefined) throw closedError();
    return session;
  }
}
