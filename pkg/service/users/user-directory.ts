import { NO_POSITION, type Position } from "../../base/index.js";
import { ReplicationError, type Replicator } from "../../replication/index.js";
import type { Cancel, Logger, Timers } from "../../runtime/index.js";
import type { User } from "../../storage/index.js";
import type { ServiceStorage } from "../service-storage.js";

/** Interval at which a node looks for changes that were made through other nodes. */
const POLL_MS = 100;
/** How long a sign-in waits for the leader's state before it uses this node's. */
const CATCH_UP_MS = 1_000;

interface UserDirectoryDeps {
  readonly storage: Pick<ServiceStorage, "users">;
  readonly replicator: Pick<Replicator, "read" | "leaderId">;
  readonly timers: Timers;
  readonly logger: Logger;
}

const NO_USERS: readonly User[] = [];

/**
 * This node's copy of the replicated users. It follows the store, not the log, so it also sees a
 * restored snapshot, a repair and the changes of other regions.
 */
export class UserDirectory {
  /** See `User.mockKey`. Undefined if there are no users. */
  mockKey: string | undefined;
  readonly #deps: UserDirectoryDeps;
  readonly #listeners: (() => void)[] = [];
  #all = NO_USERS;
  #byName: ReadonlyMap<string, User> = new Map();
  #lastCatchUp: Promise<void> = Promise.resolve();
  #nextCatchUp: Promise<void> | undefined;
  #cancelPoll: Cancel | undefined;
  #isUnreadable = false;
  #isClosed = false;

  constructor(deps: UserDirectoryDeps) {
    this.#deps = deps;
  }

  get(name: string): User | undefined {
    return this.#byName.get(name);
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Polls the store until `close`. */
  watch(): void {
    void this.#tryLoad(NO_POSITION).then(() => {
      if (!this.#isClosed) this.#cancelPoll = this.#deps.timers.after(POLL_MS, () => this.watch());
    });
  }

  /** The users as of the leader's state. @throws the errors of `Replicator.read` */
  async read(options: Parameters<Replicator["read"]>[1]): Promise<readonly User[]> {
    await this.#load(await this.#deps.replicator.read("LEADER", options));
    return this.#all;
  }

  /**
   * Loads every change that was acknowledged before the call, if a leader responds. Concurrent
   * calls share one read barrier. Never rejects.
   */
  catchUp(): Promise<void> {
    this.#nextCatchUp ??= this.#lastCatchUp.then(() => {
      this.#nextCatchUp = undefined;
      this.#lastCatchUp = this.#leaderPosition().then((at) => this.#tryLoad(at));
      return this.#lastCatchUp;
    });
    return this.#nextCatchUp;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPoll?.();
  }

  async #leaderPosition(): Promise<Position> {
    const { replicator } = this.#deps;
    if (replicator.leaderId() === null) return NO_POSITION;
    return replicator.read("LEADER", { timeoutMs: CATCH_UP_MS }).catch(() => NO_POSITION);
  }

  async #load(at: Position): Promise<void> {
    this.#replace((await this.#deps.storage.users?.(at)) ?? NO_USERS);
    this.#isUnreadable = false;
  }

  /** Corrupt users could hide a revocation, so none is accepted until they are repaired. */
  async #tryLoad(at: Position): Promise<void> {
    try {
      await this.#load(at);
    } catch (error) {
      const isCorrupt = error instanceof ReplicationError && error.code === "STORAGE_FAILED";
      if (!isCorrupt || this.#isUnreadable) return;
      this.#isUnreadable = true;
      this.#replace(NO_USERS);
      const message = "Stored users cannot sign in on this node until its data is repaired";
      this.#deps.logger.log("error", "users_unreadable", message, { reason: error.message });
    }
  }

  #replace(all: readonly User[]): void {
    if (all === this.#all) return;
    this.#all = all;
    this.#byName = new Map(all.map((user) => [user.name, user]));
    this.mockKey = all.map(({ mockKey }) => mockKey).sort()[0];
    for (const listener of this.#listeners) listener();
  }
}
