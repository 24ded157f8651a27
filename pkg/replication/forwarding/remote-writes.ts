import { isSafeCount, type NodeId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Write, WriteResult } from "../mode/tickets.ts";
import type { PeerMessage } from "../ports/index.ts";
import {
  encodeForwardResponse,
  forwardedWrites,
  linkOf,
  OUT_OF_ORDER_RESPONSE,
} from "./forward-wire.ts";
import type { ForwardedWrite } from "./forwarder.ts";
import { type Chain, ROUTING_RULES } from "./rules.ts";

/** Maximum number of in-flight writes forwarded by other nodes. Further ones are refused. */
const REMOTE_WRITES_MAX = 50_000;

/** The leader's side of forwarding: proposes each write once, and never forwards it again. */
export class RemoteWrites {
  readonly #append: (writes: readonly Write[]) => void;
  readonly #clock: Clock;
  readonly #chains = new Map<NodeId, Chain>();
  #count = 0;

  constructor(append: (writes: readonly Write[]) => void, clock: Clock) {
    this.#append = append;
    this.#clock = clock;
  }

  /** @throws ReplicationError `INVALID` naming the field */
  async take(from: NodeId, { payload }: PeerMessage): Promise<PeerMessage> {
    const writes = forwardedWrites(payload);
    const link = linkOf(payload);
    const { hold_ms: holdMs } = Object(payload);
    const deadlineMs = isSafeCount(holdMs) ? this.#clock.monotonicMs() + holdMs : undefined;
    if (link === undefined) return encodeForwardResponse(await this.append(writes, deadlineMs));
    const previous = link.after === undefined ? undefined : this.#chains.get(from);
    if (link.after !== undefined && !ROUTING_RULES.continuesChain(previous, link.after))
      return OUT_OF_ORDER_RESPONSE;
    const chain = previous ?? { last: link.seq, isBroken: false };
    chain.last = link.seq;
    this.#chains.set(from, chain);
    return encodeForwardResponse(await this.append(writes, deadlineMs, chain));
  }

  /** Resolves when every write has a result or an error. */
  append(
    writes: readonly ForwardedWrite[],
    deadlineMs?: number,
    chain?: Chain,
  ): Promise<readonly WriteResult[]> {
    if (writes.length === 0) return Promise.resolve([]);
    this.#count += writes.length;
    return new Promise((resolve) => {
      const results = new Array<WriteResult>(writes.length);
      let missing = writes.length;
      const owned = writes.map(({ payload, durability, routing, claim, isRetry }, at) => {
        const onResult = (result: WriteResult) => {
          if (chain && "refused" in result && breaksChain(result.refused)) chain.isBroken = true;
          results[at] = result;
          this.#count -= 1;
          missing -= 1;
          if (missing === 0) resolve(results);
        };
        return { payload, durability, routing, claim, deadlineMs, isRetry, onResult };
      });
      if (this.#count <= REMOTE_WRITES_MAX) return this.#append(owned);
      const refused = new ReplicationError("OVERLOADED", "too many forwarded writes are waiting", {
        retryAfterMs: 100,
      });
      for (const { onResult } of owned) onResult({ refused });
    });
  }
}

/**
 * Even a final refusal is retried if its response is lost. Lock conflicts are exempt, because they
 * are frequent, and a write that waits for a lock may be passed.
 */
function breaksChain({ details }: ReplicationError): boolean {
  return details.verdict === undefined && details.committed === undefined;
}
