import { ReplicationError } from "../replication/index.ts";

/**
 * Admission control: counts requests and bytes in flight. At a limit, new work is refused with
 * `OVERLOADED` instead of queued.
 */
export class Admission {
  readonly #requestsMax: number;
  readonly #bytesMax: number;
  #requests = 0;
  #bytes = 0;
  #closed = false;

  constructor(limits: { readonly requestsMax: number; readonly bytesMax: number }) {
    this.#requestsMax = limits.requestsMax;
    this.#bytesMax = limits.bytesMax;
  }

  get requests(): number {
    return this.#requests;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Admits one request. Pair each call with a `leave` of the same size.
   * @throws ReplicationError `OVERLOADED` at a limit, `SHUTTING_DOWN` after `close`
   */
  enter(bytes: number): void {
    this.#admit(bytes);
    if (this.#requests >= this.#requestsMax) throw overloaded("requests", this.#requestsMax);
    this.#requests += 1;
    this.#bytes += bytes;
  }

  leave(bytes: number): void {
    this.#requests -= 1;
    this.#bytes -= bytes;
  }

  /** Reserves memory for a request body that is still being read. */
  reserve(bytes: number): void {
    this.#admit(bytes);
    this.#bytes += bytes;
  }

  unreserve(bytes: number): void {
    this.#bytes -= bytes;
  }

  /** Refuses all further requests. Requests in flight continue. */
  close(): void {
    this.#closed = true;
  }

  #admit(bytes: number): void {
    if (this.#closed) {
      throw new ReplicationError("SHUTTING_DOWN", "this node is shutting down", {
        retryAfterMs: 1000,
        hint: "retry on another node, or on this one after it restarts",
      });
    }
    if (this.#bytes + bytes > this.#bytesMax) throw overloaded("bytes", this.#bytesMax);
  }
}

function overloaded(what: string, max: number): ReplicationError {
  return new ReplicationError(
    "OVERLOADED",
    `this node has reached its limit of ${max} ${what} in flight`,
    {
      retryAfterMs: 100,
      hint: "retry shortly, or reduce concurrency or request size",
    },
  );
}
