import type { Cancel } from "../runtime/index.js";
import type { Client } from "./access.js";
import type { HranaContext } from "./context.js";
import { StoredSql } from "./stored-sql.js";
import { Stream, streamExpired } from "./stream.js";

const BATON_BYTES = 18;
/**
 * Marks the baton of a stream without state, which any node can reopen. The `libsql` driver keeps
 * such a baton indefinitely.
 */
const STATELESS = "idle.";

export interface HttpStream {
  readonly stream: Stream;
  readonly storedSql: StoredSql;
  readonly client: Client;
}

/** The HTTP streams that wait for their next request. A baton is valid once, for its own client. */
export class Batons {
  readonly #context: HranaContext;
  readonly #idle = new Map<string, { readonly held: HttpStream; readonly cancels: Cancel[] }>();

  constructor(context: HranaContext) {
    this.#context = context;
  }

  /** Returns the stream of a baton, or a new one. The caller passes it to `issue` or `closeStream`. */
  redeem(baton: string | undefined, client: Client): HttpStream {
    if (baton !== undefined) {
      const isOwn = this.#idle.get(baton)?.held.client.principal === client.principal;
      if (isOwn) return this.#remove(baton) as HttpStream;
      if (!baton.startsWith(STATELESS)) throw streamExpired();
    }
    this.#evictStateless();
    const stream = new Stream(this.#context, client, baton !== undefined);
    return { stream, client, storedSql: new StoredSql(this.#context) };
  }

  /** @returns null if the stream is closed */
  issue(held: HttpStream): string | null {
    const { stream, storedSql, client } = held;
    const { random, timers, limits } = this.#context;
    if (stream.isClosed) {
      storedSql.clear();
      return null;
    }
    const prefix = !stream.hasState && storedSql.isEmpty ? STATELESS : "";
    const baton = prefix + Buffer.from(random.bytes(BATON_BYTES)).toString("base64url");
    const cancels = [timers.after(limits.streamIdleMs, () => this.#expire(baton))];
    this.#idle.set(baton, { held, cancels });
    cancels.push(client.grant.onRevoked(() => this.#expire(baton)));
    return baton;
  }

  close(): void {
    for (const baton of this.#idle.keys()) this.#expire(baton);
  }

  /** Clients that never send `close` must not use up the streams. */
  #evictStateless(): void {
    for (const baton of this.#idle.keys()) {
      if (this.#context.openStreams < this.#context.limits.streamsMax / 2) return;
      if (baton.startsWith(STATELESS)) this.#expire(baton);
    }
  }

  #expire(baton: string): void {
    const held = this.#remove(baton);
    if (held !== undefined) closeStream(held);
  }

  #remove(baton: string): HttpStream | undefined {
    const idle = this.#idle.get(baton);
    this.#idle.delete(baton);
    for (const cancel of idle?.cancels ?? []) cancel();
    return idle?.held;
  }
}

export function closeStream({ stream, storedSql }: HttpStream): void {
  storedSql.clear();
  void stream.close();
}
