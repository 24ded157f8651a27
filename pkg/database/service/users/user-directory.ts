import type { UserSource } from "../../../admin/auth/stored-users.ts";
import { type Awaitable, NO_POSITION, type Position } from "../../../base/index.ts";
import type { MemberCalls } from "../../../replication/client/member-calls.ts";
import { ReplicationError, type Replicator } from "../../../replication/index.ts";
import type { Cancel, Logger, Timers } from "../../../runtime/index.ts";
import type { User } from "../../../storage/index.ts";
import { DROPPED_MARKER } from "../../../storage/users/user.ts";
import type { ServiceStorage } from "../service-storage.ts";

/** Interval at which a node looks for changes that were made through other nodes. */
const POLL_MS = 100;
/** How long a sign-in waits for the leader's state before it uses this node's. */
const CATCH_UP_MS = 1_000;
/** Names of present and former users that are remembered. The oldest is evicted first. */
const KNOWN_NAMES_MAX = 10_000;
const CATCH_UP_TOPIC = "users catch-up";

interface UserDirectoryDeps {
  readonly storage: Pick<ServiceStorage, "users">;
  readonly replicator: Pick<Replicator, "read" | "leaderId"> & {
    readonly memberCalls?: MemberCalls;
  };
  readonly timers: Timers;
  readonly logger: Logger;
}

const NO_USERS: readonly User[] = [];

export const isAdministrator = ({ roles }: User): boolean => roles.includes("admin");

/**
 * This node's copy of the replicated users. It follows the store, not the log, so it also sees a
 * restored snapshot, a repair and the changes of other regions.
 */
export class UserDirectory implements UserSource {
  mockKey: string | undefined;
  failure: ReplicationError | undefined;
  hasAdministrator = false;
  readonly #deps: UserDirectoryDeps;
  readonly #listeners: (() => void)[] = [];
  #all = NO_USERS;
  #byName: ReadonlyMap<string, User> = new Map();
  readonly #knownNames = new Set<string>();
  #lastCatchUp = Promise.resolve(false);
  #nextCatchUp: Promise<boolean> | undefined;
  #cancelPoll: Cancel | undefined;
  #isLoaded = false;
  #hasAskedLeader = false;
  #isClosed = false;

  constructor(deps: UserDirectoryDeps) {
    this.#deps = deps;
  }

  get(name: string): User | undefined {
    return this.#byName.get(name);
  }

  hasKnown(name: string): boolean {
    return this.#byName.has(name) || this.#knownNames.has(name);
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Polls the store until `close`. */
  watch(): void {
    this.#deps.replicator.memberCalls?.serve(CATCH_UP_TOPIC, () => this.catchUp());
    this.#poll();
  }

  #poll(): void {
    void this.#tryLoad(NO_POSITION).then(() => {
      if (!this.#isClosed) this.#cancelPoll = this.#deps.timers.after(POLL_MS, () => this.#poll());
    });
  }

  /** The leader is asked only once, so that an unreachable one does not delay every client. */
  initialize(): Awaitable<void> {
    if (this.#isLoaded && this.#hasAskedLeader) return;
    const hasLeader = this.#deps.replicator.leaderId() !== null;
    if (this.#isLoaded && !hasLeader) return;
    return this.catchUp().then(() => {
      this.#hasAskedLeader ||= hasLeader;
    });
  }

  /** Makes the other members catch up. One that does not respond finds the change by polling. */
  async announce(): Promise<void> {
    const { memberCalls } = this.#deps.replicator;
    await memberCalls?.call(null, CATCH_UP_TOPIC, {}, CATCH_UP_MS).catch(() => {});
  }

  /** The users as of the leader's state. @throws the errors of `Replicator.read` */
  async read({
    timeoutMs,
    signal,
  }: Parameters<Replicator["read"]>[1] = {}): Promise<readonly User[]> {
    await this.#load(await this.#deps.replicator.read("LEADER", { timeoutMs, signal }));
    return [...this.#byName.values()];
  }

  /** Concurrent calls share one read barrier. */
  catchUp(): Promise<boolean> {
    this.#nextCatchUp ??= this.#lastCatchUp.then(() => {
      this.#nextCatchUp = undefined;
      this.#lastCatchUp = this.#leaderPosition().then(
        async (at) => (await this.#tryLoad(at ?? NO_POSITION)) && at !== undefined,
      );
      return this.#lastCatchUp;
    });
    return this.#nextCatchUp;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPoll?.();
  }

  async #leaderPosition(): Promise<Position | undefined> {
    const { replicator } = this.#deps;
    if (replicator.leaderId() === null) return undefined;
    return replicator.read("LEADER", { timeoutMs: CATCH_UP_MS }).catch(() => undefined);
  }

  async #load(at: Position): Promise<void> {
    const all = (await this.#deps.storage.users?.(at)) ?? NO_USERS;
    this.failure = undefined;
    this.#isLoaded = true;
    this.#replace(all);
  }

  /** Corrupt users could hide a revocation, so none is accepted until they are repaired. */
  async #tryLoad(at: Position): Promise<boolean> {
    try {
      await this.#load(at);
      return true;
    } catch (error) {
      const isCorrupt = error instanceof ReplicationError && error.code === "STORAGE_FAILED";
      if (!isCorrupt || this.failure !== undefined) return false;
      this.failure = error;
      this.#replace([]);
      const message = "Stored users cannot sign in on this node until its data is repaired";
      this.#deps.logger.log("error", "users_unreadable", message, { reason: error.message });
      return false;
    }
  }

  #replace(all: readonly User[]): void {
    if (all === this.#all) return;
    this.#all = all;
    const users = all.filter(({ name }) => name !== DROPPED_MARKER);
    this.#byName = new Map(users.map((user) => [user.name, user]));
    this.hasAdministrator = users.some(isAdministrator);
    for (const { name } of users) this.#knownNames.add(name);
    for (const name of this.#knownNames) {
      if (this.#knownNames.size <= KNOWN_NAMES_MAX) break;
      this.#knownNames.delete(name);
    }
    // Below format level 8, and while the users are corrupt, only this process remembers them.
    this.mockKey = all.map(({ mockKey }) => mockKey).sort()[0] ?? this.mockKey;
    for (const listener of this.#listeners) listener();
  }
}
