import type { NodeId } from "../../base/index.js";
import { extraTimeoutMs, GRACE_MS_MAX } from "../driver/large-entries.js";
import type { Write, WriteResult } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { PeerMessage } from "../ports/index.js";
import {
  decodeForwardResponse,
  encodeForwardResponse,
  forwardedWrites,
  forwardMessage,
} from "./forward-wire.js";
import { type ForwardedWrite, Forwarder, type ForwarderDeps } from "./forwarder.js";

/** Maximum number of in-flight writes forwarded by other nodes. Further ones are refused. */
const REMOTE_WRITES_MAX = 50_000;

export interface WriteRouterDeps extends Omit<ForwarderDeps, "forward"> {
  call(to: NodeId, message: PeerMessage, timeoutMs: number): Promise<PeerMessage>;
}

/** Forwards local writes to the leader, and proposes the writes that other nodes forward here. */
export class WriteRouter {
  readonly #deps: WriteRouterDeps;
  readonly #forwarder: Forwarder;
  #remoteCount = 0;

  constructor(deps: WriteRouterDeps) {
    this.#deps = deps;
    this.#forwarder = new Forwarder({
      ...deps,
      forward: (leader, writes) => this.#forward(leader, writes),
    });
  }

  submit(writes: readonly Write[]): void {
    this.#forwarder.submit(writes);
  }

  /**
   * Handles writes forwarded by another node.
   * @throws ReplicationError `INVALID` naming the field
   */
  async take({ payload }: PeerMessage): Promise<PeerMessage> {
    return encodeForwardResponse(await this.#appendOnce(forwardedWrites(payload)));
  }

  /**
   * Sends writes to the leader once, without retries. Rejects if no leader is known, or if no
   * response arrives and the outcome is unknown.
   */
  async offer(writes: readonly ForwardedWrite[]): Promise<readonly WriteResult[]> {
    const leader = this.#deps.leader();
    if (leader === null) throw this.#deps.noLeader();
    return leader === this.#deps.self ? this.#appendOnce(writes) : this.#forward(leader, writes);
  }

  async #forward(
    leader: NodeId,
    writes: readonly ForwardedWrite[],
  ): Promise<readonly WriteResult[]> {
    const { call, retryMs, graceMs } = this.#deps;
    const extraMs = writes.reduce(
      (sum, { payload }) => sum + extraTimeoutMs(payload.byteLength),
      0,
    );
    // A claim may carry the client's timeout. It extends the wait, but not the retries.
    const claimedMs = writes.reduce(
      (ms, { claim }) => Math.max(ms, Object(claim).timeoutMs ?? 0),
      0,
    );
    const timeoutMs = Math.max(retryMs, claimedMs, graceMs?.() ?? 0) + extraMs;
    // How long the leader takes to replicate a large write depends on links that this node cannot see.
    const slowLinkMs = extraMs > 0 ? GRACE_MS_MAX : 0;
    return decodeForwardResponse(
      await call(leader, forwardMessage(writes), timeoutMs + slowLinkMs),
    );
  }

  /** Resolves when every write has a result or an error. */
  #appendOnce(writes: readonly ForwardedWrite[]): Promise<readonly WriteResult[]> {
    if (writes.length === 0) return Promise.resolve([]);
    if (this.#remoteCount + writes.length > REMOTE_WRITES_MAX) {
      const refused = new ReplicationError("OVERLOADED", "too many forwarded writes are waiting", {
        retryAfterMs: 100,
      });
      return Promise.resolve(writes.map(() => ({ refused })));
    }
    this.#remoteCount += writes.length;
    return new Promise((resolve) => {
      const results = new Array<WriteResult>(writes.length);
      let missing = writes.length;
      const owned = writes.map(({ payload, durability, claim, isRetry }, at) => {
        const onResult = (result: WriteResult) => {
          results[at] = result;
          this.#remoteCount -= 1;
          missing -= 1;
          if (missing === 0) resolve(results);
        };
        return { payload, durability, claim, isRetry, onResult };
      });
      this.#deps.append(owned);
    });
  }

  /** Retries the writes that wait for a leader. Called on every tick and on leader change. */
  retry(): void {
    this.#forwarder.retry();
  }

  /** Refuses the writes that still wait for a leader. */
  close(): void {
    this.#forwarder.close();
  }
}
