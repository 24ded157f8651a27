import { type Cancel, delay, type HttpClient, type Timers } from "../../../pkg/runtime/index.ts";

interface KeyValue {
  readonly value: string;
  readonly lease: string;
  readonly mod_revision: string;
}

interface Operation {
  readonly request_range?: { readonly key: string };
  readonly request_put?: { readonly key: string; readonly value: string; readonly lease: string };
  readonly request_delete_range?: { readonly key: string };
}

interface RequestBody {
  readonly ID: string;
  readonly TTL: string;
  readonly compare?: readonly { readonly key: string; readonly mod_revision: string }[];
  readonly success: readonly Operation[];
}

const LATENCY_MS = 1;
const LEASE_NOT_FOUND = { error: "requested lease not found", code: 5 };

/** The transactions, leases and watches of etcd's JSON gateway, for the production etcd client. */
export class EtcdModel {
  readonly #timers: Timers;
  readonly #keys = new Map<string, KeyValue>();
  readonly #leases = new Map<string, { readonly seconds: number; readonly cancel: Cancel }>();
  readonly #watchers = new Set<() => void>();
  readonly #listeners: Cancel[] = [];
  #revision = 1;
  #granted = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** @param timers - those of the client's process, so that a dead process gets no response */
  connect(timers: Timers, isReachable: () => boolean): HttpClient {
    return {
      send: async ({ url, body = "" }) => {
        await delay(timers, LATENCY_MS);
        if (!isReachable()) throw new Error("EHOSTUNREACH");
        const response = this.#handle(url.split("/v3/")[1] as string, JSON.parse(body));
        await delay(timers, LATENCY_MS);
        return { status: 200, text: JSON.stringify(response) };
      },
      follow: ({ body = "", signal }, onLine) =>
        new Promise((_resolve, reject) => {
          const notify = (): void => {
            if (isReachable()) timers.after(LATENCY_MS, () => onLine('{"result":{"events":[{}]}}'));
          };
          this.#watchers.add(notify);
          const onAbort = (): void => {
            this.#watchers.delete(notify);
            reject(signal?.reason);
          };
          signal?.addEventListener("abort", onAbort);
          this.#listeners.push(() => signal?.removeEventListener("abort", onAbort));
          if (Number(JSON.parse(body).create_request.start_revision) <= this.#revision) notify();
        }),
      close: () => {},
    };
  }

  /** Loses all keys and leases, as a recreated cluster does. */
  wipe(): void {
    for (const { cancel } of this.#leases.values()) cancel();
    this.#leases.clear();
    this.#keys.clear();
  }

  /** Node.js keeps a composite signal with a listener alive, and with it the whole run. */
  async dispose(): Promise<void> {
    for (const remove of this.#listeners) remove();
  }

  #handle(path: string, body: RequestBody): object {
    switch (path) {
      case "kv/txn":
        return this.#transact(body);
      case "lease/grant":
        this.#granted += 1;
        this.#extend(`${this.#granted}`, Number(body.TTL));
        return { ID: `${this.#granted}` };
      case "lease/keepalive": {
        const seconds = this.#leases.get(body.ID)?.seconds;
        if (seconds !== undefined) this.#extend(body.ID, seconds);
        return { result: { TTL: seconds } };
      }
      case "lease/revoke":
        this.#revoke(body.ID);
        return {};
      default:
        throw new Error(`the model of etcd lacks ${path}`);
    }
  }

  #transact({ compare = [], success }: RequestBody): object {
    const keys = this.#keys;
    if (compare.some((one) => (keys.get(one.key)?.mod_revision ?? "0") !== one.mod_revision))
      return { succeeded: false };
    const puts = success.flatMap(({ request_put }) => request_put ?? []);
    if (puts.some(({ lease }) => lease !== "0" && !this.#leases.has(lease))) return LEASE_NOT_FOUND;
    if (puts.length > 0) this.#advance();
    const revision = `${this.#revision}`;
    const responses = success.map(({ request_range, request_put, request_delete_range }) => {
      if (request_put) keys.set(request_put.key, { ...request_put, mod_revision: revision });
      if (request_delete_range) keys.delete(request_delete_range.key);
      const found = request_range && keys.get(request_range.key);
      return { response_range: { kvs: found ? [found] : [] } };
    });
    return { succeeded: true, responses, header: { revision } };
  }

  #extend(id: string, seconds: number): void {
    this.#leases.get(id)?.cancel();
    const cancel = this.#timers.after(seconds * 1_000, () => this.#revoke(id));
    this.#leases.set(id, { seconds, cancel });
  }

  #revoke(id: string): void {
    this.#leases.get(id)?.cancel();
    this.#leases.delete(id);
    for (const [key, { lease }] of this.#keys) {
      if (lease !== id) continue;
      this.#keys.delete(key);
      this.#advance();
    }
  }

  #advance(): void {
    this.#revision += 1;
    for (const notify of this.#watchers) notify();
  }
}
