import type { AnyReplicator } from "../../../replication/client/index.js";
import type { StateReadOptions } from "../../../replication/replicator.js";
import type { ConnectionDeps } from "../../session/deps.js";
import { whileApplying } from "../../session/long-call.js";
import type { Readers } from "../../session/readers.js";
import { LeaderReader } from "./leader-reader.js";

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
        });
    });
  }

  /** @returns undefined unless another node leads */
  #leaderReaders(options: StateReadOptions): Readers | undefined {
    const { replicator, random, commitTimeoutMs, withReaders } = this.#deps;
    const leader = replicator.leaderId();
    if (leader === null || replicator.isLeader()) return undefined;
    return {
      acquire: (isAbandoned) =>
        new LeaderReader({
          id: Buffer.from(random.bytes(12)).toString("base64"),
          leader,
          calls: replicator.memberCalls,
          timeoutMs: commitTimeoutMs,
          isAbandoned,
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
}
