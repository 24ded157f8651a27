import type { Arguments, Method, Result } from "../base/methods.ts";
import type { Caller, PoolThread, Request } from "./pool-thread.ts";

/**
 * Access to one engine on one worker, for a statement or a transaction. The first call chooses the
 * worker. A lease needs no cleanup, except that `held` must return to 0.
 */
export interface Lease<Engine> {
  /** The state on the worker is gone or unusable: it has exited, or a call was abandoned. */
  readonly isLost: boolean;
  /** The number of transactions and cursors that keep the worker from ending when it is idle. */
  held: number;
  /**
   * The arguments are cloned at the end of the current event loop turn.
   * @throws TransactionError `canceled` if the engine does not react to the cancel flag in time
   * @throws ReplicationError `OVERLOADED` if the lease is lost, `CLOSED` if the pool is closed
   */
  call<Name extends Method<Engine>>(
    method: Name,
    ...args: Arguments<Engine, Name>
  ): Promise<Result<Engine, Name>>;
  /** A call without a reply, sent with the next request or after `monitorMs`. Its failure is logged. */
  tell<Name extends Method<Engine>>(method: Name, ...args: Arguments<Engine, Name>): void;
}

export interface LeaseOptions extends Pick<Caller, "engine" | "owner" | "cancelFlag"> {
  /** @throws if the pool is closed or a worker cannot start */
  readonly chooseThread: (engine: string) => PoolThread;
}

/** The untyped implementation of `Lease`. */
export class PoolLease implements Caller {
  readonly engine: string;
  readonly owner: number;
  readonly cancelFlag: Int32Array | undefined;
  /** Set when the pool rejects a call that is still running. */
  isAbandoned = false;
  readonly #chooseThread: LeaseOptions["chooseThread"];
  #thread: PoolThread | undefined;
  #isPinned = false;
  #held = 0;

  constructor({ engine, owner, cancelFlag, chooseThread }: LeaseOptions) {
    this.engine = engine;
    this.owner = owner;
    this.cancelFlag = cancelFlag;
    this.#chooseThread = chooseThread;
  }

  get isLost(): boolean {
    return this.isAbandoned || this.#thread?.isLost === true;
  }

  /** Whether it has made only one call. Until that starts, any worker can take the lease. */
  get isMovable(): boolean {
    return !this.#isPinned;
  }

  get held(): number {
    return this.#held;
  }

  set held(count: number) {
    if (this.#thread !== undefined) this.#thread.held += count - this.#held;
    this.#held = count;
  }

  call(method: string, ...args: readonly unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const thread = this.#bind();
      const request: Request = { lease: this, method, args, resolve, reject };
      thread.send(request, !this.isMovable);
    });
  }

  tell(method: string, ...args: readonly unknown[]): void {
    this.#bind().sendOneWay(this, method, args);
  }

  moveTo(thread: PoolThread): void {
    if (this.#thread !== undefined) this.#thread.held -= this.#held;
    thread.held += this.#held;
    this.#thread = thread;
  }

  pinTo(thread: PoolThread): void {
    this.moveTo(thread);
    this.#isPinned = true;
  }

  #bind(): PoolThread {
    this.#isPinned = this.#thread !== undefined;
    const thread = this.#thread ?? this.#chooseThread(this.engine);
    this.moveTo(thread);
    return thread;
  }
}
