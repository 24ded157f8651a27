import type { AnyReplicator } from "../../../replication/client/index.ts";
import type { StateReadOptions } from "../../../replication/replicator.ts";
import { ownTransitions, TRANSITIONS } from "../../file/time-zone.ts";
import type { PackedResult } from "../../format/command.ts";
import type { ConnectionDeps } from "../../session/deps.ts";
import type { Readers } from "../../session/readers.ts";
import { whileApplying } from "../../session/retries.ts";
import { parse, stringify } from "../../values.ts";
import { LeaderReader } from "./leader-reader.ts";
import { READ, type ReadResponse } from "./protocol.ts";

const STALLED_MS = 100;

type ReadRouterDeps = Pick<
  ConnectionDeps,
  "clock" | "timers" | "random" | "commitTimeoutMs" | "applyingMs" | "withReaders"
> & {
  readonly replicator: Pick<AnyReplicator, "isLeader" | "leaderId" | "memberCalls">;
};

/**
 * Sends a follower's reads to the leader while the follower repeats a long statement. A read barrier
 * that has waited `STALLED_MS` for such a statement is stalled. Its read goes to the leader, as do
 * all later ones until that barrier ends.
 */
export class ReadRouter {
  readonly #deps: ReadRouterDeps;
  #stalledBarriers = 0;
  /** Valid for one stall, because a member can restart in another zone. */
  #zoneCheck: { readonly leader: string; readonly isSame: Promise<boolean> } | undefined;

  constructor(deps: ReadRouterDeps) {
    this.#deps = deps;
  }

  withReaders<T>(options: StateReadOptions, read: (readers: Readers) => Promise<T>): Promise<T> {
    const { replicator, timers, applyingMs, withReaders } = this.#deps;
    if (replicator.isLeader()) return withReaders(options, read);
    const known = this.#stalledBarriers > 0 ? this.#leaderReaders(options) : undefined;
    if (known !== undefined) return read(known);
    return new Promise((resolve, reject) => {
      let remote: Readers | undefined;
      const check = (): void => {
        if (applyingMs() >= STALLED_MS) remote = this.#leaderReaders(options);
        if (remote === undefined) cancel = timers.after(STALLED_MS / 2, check);
        else {
          this.#stalledBarriers += 1;
          resolve(read(remote));
        }
      };
      let cancel = timers.after(STALLED_MS, check);
      void withReaders(options, async (readers) => {
        cancel();
        if (remote === undefined) resolve(await read(readers));
      })
        .catch(reject)
        .then(() => {
          cancel();
          if (remote !== undefined) this.#stalledBarriers -= 1;
          if (this.#stalledBarriers === 0) this.#zoneCheck = undefined;
        });
    });
  }

  /** @returns undefined unless another node leads */
  #leaderReaders(options: StateReadOptions): Readers | undefined {
    const { replicator, commitTimeoutMs, withReaders } = this.#deps;
    const leader = replicator.leaderId();
    if (leader === null || replicator.isLeader()) return undefined;
    return {
      acquire: (isAbandoned) =>
        new LeaderReader({
          id: this.#newId(),
          leader,
          calls: replicator.memberCalls,
          timeoutMs: commitTimeoutMs,
          isAbandoned,
          hasSameZone: () => this.#hasSameZone(leader),
          withLocal: (read) =>
            whileApplying(
              this.#deps,
              () => !isAbandoned(),
              () => withReaders(options, read),
            ),
        }),
      release: (reader: LeaderReader) => reader.release(),
    };
  }

  #hasSameZone(leader: string): Promise<boolean> {
    if (this.#zoneCheck?.leader !== leader)
      this.#zoneCheck = { leader, isSame: this.#compareZones(leader) };
    return this.#zoneCheck.isSame;
  }

  /** It uses an ordinary read, which the leader of any release answers. */
  async #compareZones(leader: string): Promise<boolean> {
    const { replicator, commitTimeoutMs } = this.#deps;
    const args = stringify([[], { lastInsertRowid: 0n, changes: 0 }]);
    const request = { kind: "read", id: this.#newId(), isPinned: false, sql: TRANSITIONS, args };
    const [reply] = await replicator.memberCalls
      .call<ReadResponse>(leader, READ, request, commitTimeoutMs)
      .catch(() => []);
    if (reply === undefined || !("value" in reply) || typeof reply.value !== "string") {
      this.#zoneCheck = undefined;
      return false;
    }
    const [, , , rows] = parse(reply.value) as PackedResult;
    return rows?.[0]?.[0] === ownTransitions();
  }

  #newId(): string {
    return Buffer.from(this.#deps.random.bytes(12)).toString("base64");
  }
}
