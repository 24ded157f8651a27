import type { Principal } from "../admin/auth/principal.ts";
import type { Client } from "../admin/listeners/access.ts";
import type { Cancel } from "../runtime/index.ts";
import { type Baton, encodeBaton } from "./baton-format.ts";
import type { HranaContext } from "./context.ts";
import { StoredSql } from "./stored-sql.ts";
import { Stream } from "./stream.ts";

const BATON_BYTES = 18;

export interface HttpStream {
  readonly stream: Stream;
  readonly storedSql: StoredSql;
}

/**
 * The HTTP streams with a transaction or stored SQL, while they wait for their next request. Any
 * other stream exists only in its baton.
 */
export class Batons {
  readonly #context: HranaContext;
  readonly #idle = new Map<string, { readonly held: HttpStream; readonly cancels: Cancel[] }>();

  constructor(context: HranaContext) {
    this.#context = context;
  }

  /** The caller passes the stream to `issue` or `closeStream`, as it does that of `open`. */
  redeem(key: string, { name, role }: Pick<Principal, "name" | "role">): HttpStream | undefined {
    const owner = this.#idle.get(key)?.held.stream.client.principal;
    return owner?.name === name && owner.role === role ? this.#remove(key) : undefined;
  }

  /** Opens a stream with the state in the baton. A transaction that it had has failed. */
  open(client: Client, baton: Baton | undefined): HttpStream {
    return {
      stream: new Stream(this.#context, client, baton),
      storedSql: new StoredSql(this.#context),
    };
  }

  /** @returns null if the stream is closed */
  issue(held: HttpStream): string | null {
    const { stream, storedSql } = held;
    const { random, timers, limits, members, isClosing } = this.#context;
    if (stream.isClosed || (stream.isAutocommit && (storedSql.isEmpty || isClosing))) {
      const baton = stream.isClosed ? null : encodeBaton(stream.save());
      closeStream(held);
      return baton;
    }
    const key = Buffer.from(random.bytes(BATON_BYTES)).toString("base64url");
    const baton = encodeBaton({ held: { node: members?.nodeId(), key }, ...stream.save() });
    const cancels = [timers.after(limits.streamIdleMs, () => this.#expire(key))];
    this.#idle.set(key, { held, cancels });
    stream.onExpired = () => this.#expire(key);
    cancels.push(stream.client.grant.onRevoked(stream.onExpired));
    return baton;
  }

  close(keepsTransactions: boolean): void {
    for (const [key, { held }] of this.#idle)
      if (!keepsTransactions || held.stream.isAutocommit) this.#expire(key);
  }

  #expire(key: string): void {
    const held = this.#remove(key);
    if (held !== undefined) closeStream(held);
  }

  #remove(key: string): HttpStream | undefined {
    const idle = this.#idle.get(key);
    this.#idle.delete(key);
    for (const cancel of idle?.cancels ?? []) cancel();
    return idle?.held;
  }
}

export function closeStream({ stream, storedSql }: HttpStream): void {
  storedSql.clear();
  void stream.release();
}
