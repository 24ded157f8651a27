import type { FlagStore, Freshness } from "../../../hrana/client-flags.ts";
import { delay } from "../../../runtime/index.ts";
import { readMetadata } from "../../../sqlite/file/metadata.ts";
import type { ClientFlags, FlagChanges } from "../../../sqlite/format/client-flags.ts";
import type { SqliteNodeDeps } from "../../../sqlite/node/sqlite-node.ts";

/** The topics and their responses are a peer format. */
const READ = "sqlite read flags";
const INVALIDATE = "sqlite invalidate flags";
const CACHED_MS = 1_000;
const LEADER_WAIT_MS = 500;

/**
 * The flags about a listener's clients, in the replicated file. A follower gets them from its leader,
 * because its own apply may lag by a whole table rebuild. A write returns once every member has
 * dropped its cached flags, or they have expired.
 */
export class ReplicatedFlags implements FlagStore {
  readonly #deps: SqliteNodeDeps;
  readonly #commit: (changes: FlagChanges) => Promise<unknown>;
  #cached: { readonly flags: Promise<ClientFlags>; readonly untilMs: number } | undefined;

  constructor(deps: SqliteNodeDeps, commit: (changes: FlagChanges) => Promise<unknown>) {
    this.#deps = deps;
    this.#commit = commit;
    deps.replicator.memberCalls.serve(READ, () => this.#readAfterBarrier());
    deps.replicator.memberCalls.serve(INVALIDATE, () => this.#invalidate());
  }

  read(freshness: Freshness): Promise<ClientFlags> {
    if (freshness === "acknowledged") return this.#readCached();
    if (this.#deps.replicator.leaderId() === null) return this.#readFile();
    return this.#readCached().catch(() => this.#readFile());
  }

  async write(changes: FlagChanges): Promise<void> {
    const { replicator, clock, timers } = this.#deps;
    await this.#commit(changes).finally(() => this.#invalidate());
    if (replicator.mode() === "standalone") return;
    const expiredMs = clock.monotonicMs() + CACHED_MS;
    const replies = await replicator.memberCalls.call(null, INVALIDATE, {}, CACHED_MS);
    if (!replies.every((one) => "value" in one))
      await delay(timers, Math.max(0, expiredMs - clock.monotonicMs()));
  }

  #invalidate(): void {
    this.#cached = undefined;
  }

  #readCached(): Promise<ClientFlags> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.#cached !== undefined && nowMs < this.#cached.untilMs) return this.#cached.flags;
    const flags = this.#readFromLeader();
    this.#cached = { flags, untilMs: nowMs + CACHED_MS };
    flags.catch(() => this.#invalidate());
    return flags;
  }

  async #readFromLeader(): Promise<ClientFlags> {
    const { replicator } = this.#deps;
    const leader = replicator.leaderId();
    if (leader === null || replicator.isLeader()) return this.#readAfterBarrier();
    const [reply] = await replicator.memberCalls.call<ClientFlags>(
      leader,
      READ,
      {},
      LEADER_WAIT_MS,
    );
    return reply !== undefined && "value" in reply ? reply.value : this.#readAfterBarrier();
  }

  async #readAfterBarrier(): Promise<ClientFlags> {
    const { replicator } = this.#deps;
    if (replicator.mode() !== "standalone") await replicator.read("LEADER");
    return this.#readFile();
  }

  async #readFile(): Promise<ClientFlags> {
    const { machine } = this.#deps;
    while (machine.replacing !== undefined) await machine.replacing;
    return readMetadata(machine.reader.connection).clientFlags ?? [];
  }
}
