import { onAbort } from "../../base/on-abort.ts";
import type { Cancel } from "../../runtime/index.ts";
import type { WatchEvent, WatchOptions } from "../../state-machine/watchers.ts";
import type { Transaction } from "../api/transactions.ts";
import type { SqliteChange } from "../api/types.ts";
import { type BlockingPort, send } from "../blocking-port.ts";
import { invalid } from "../errors.ts";
import { copyParams, type SqlParams } from "../values.ts";
import { awaitResponse, type NodeClient } from "./node-client.ts";
import { DATABASE } from "./protocol.ts";

type State = Pick<Transaction, "query">;
type Event<View> = WatchEvent<SqliteChange, unknown, View>;

const DONE = { done: true, value: undefined } as const;

/** A `watch` stream of the node's thread. Events are pulled, so a slow consumer costs no memory. */
export class RemoteWatch<View> implements AsyncIterableIterator<Event<View>> {
  readonly #client: NodeClient;
  readonly #read: ((state: State) => View) | undefined;
  readonly #unsubscribe: Cancel | undefined;
  #id: number;
  #tail: Promise<unknown>;
  #isEnded = false;

  constructor(client: NodeClient, { read, ...options }: WatchOptions<State, View>) {
    const { id, created } = client.create(DATABASE, "watch", options, read !== undefined);
    this.#client = client;
    this.#read = read;
    this.#id = id;
    this.#tail = created;
    this.#unsubscribe = options.signal && onAbort(options.signal, () => void this.return());
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Event<View>>> {
    const next = this.#tail
      .then(() => this.#next())
      .catch((error: { code?: string }) => {
        void this.return();
        if (error?.code !== "CLOSED") throw error;
        return DONE;
      });
    this.#tail = next;
    return next;
  }

  async return(): Promise<IteratorReturnResult<undefined>> {
    this.#isEnded = true;
    this.#unsubscribe?.();
    this.#release();
    return DONE;
  }

  #release(): void {
    this.#client.call(this.#id, "return").catch(() => {});
    this.#client.release(this.#id);
  }

  async #next(): Promise<IteratorResult<Event<View>>> {
    const client = this.#client;
    const next = await client.call<IteratorResult<Event<View>>>(this.#id, "next");
    if (next.done || this.#isEnded) return this.return();
    const read = this.#read;
    if (next.value.kind !== "reset" || read === undefined) return next;
    // The state has advanced since that event, so a new stream starts where `read` runs.
    this.#release();
    this.#id = client.nextId();
    const { reason } = next.value;
    return client.withPort(
      (port) => ({ kind: "watch", id: this.#id, port }),
      (port) => {
        const state = readThrough(port, read);
        const { value } = awaitResponse<{ value: Event<undefined> }>(port);
        return { done: false, value: { ...value, kind: "reset", reason, state } };
      },
    );
  }
}

function readThrough<View>(port: BlockingPort, read: (state: State) => View): View {
  let hasReturned = false;
  const query = <R>(sql: string, params?: SqlParams): R[] => {
    if (hasReturned)
      throw invalid("the read function of watch() must be synchronous: query before it returns");
    send(port, [sql, copyParams(params)]);
    return awaitResponse(port);
  };
  try {
    return read({ query });
  } finally {
    hasReturned = true;
    send(port, null);
  }
}
