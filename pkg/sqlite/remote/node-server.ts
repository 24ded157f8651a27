import type { Transaction } from "../api/transactions.ts";
import type { SqliteHandle } from "../api/types.ts";
import { type BlockingPort, receive, send } from "../blocking-port.ts";
import { closedError } from "../replica/thread.ts";
import {
  type Call,
  DATABASE,
  type FromNodeThread,
  mapSignals,
  REPLICATOR,
  type Response,
  type ToNodeThread,
  toFailure,
} from "./protocol.ts";

/** In the node's thread: runs the calls of the application's handle. */
export class NodeServer {
  readonly #database: SqliteHandle;
  readonly #post: (message: FromNodeThread) => void;
  readonly #objects = new Map<number, object>();
  readonly #controllers = new Map<number, readonly AbortController[]>();
  #published = "";
  #nodeId: string | undefined;

  constructor(database: SqliteHandle, post: (message: FromNodeThread) => void) {
    this.#database = database;
    this.#post = post;
    this.#objects.set(DATABASE, database).set(REPLICATOR, database.replicator);
    database.replicator.onEvent((event) => {
      this.publishStatus();
      post({ kind: "event", event });
    });
    this.publishStatus();
  }

  onStarted(): void {
    this.#nodeId = this.#database.replicator.nodeId();
    this.publishStatus();
  }

  /** Sends only a change, because messages accumulate while the application's thread is blocked. */
  publishStatus(): void {
    const { replicator, version, hranaUrl = null } = this.#database;
    const status = {
      nodeId: this.#nodeId,
      version,
      hranaUrl,
      isLeader: replicator.isLeader(),
      leaderId: replicator.leaderId(),
      leaderAddr: replicator.leaderAddr(),
      adminUrl: replicator.adminUrl(),
    };
    const text = Object.values(status).join();
    if (text !== this.#published) this.#post({ kind: "status", status });
    this.#published = text;
  }

  onMessage(message: ToNodeThread): void {
    if (message.kind === "call") void this.#respond(message);
    else if (message.kind === "watch") void this.#watch(message.id, message.port);
    else if (message.kind === "abort") this.#controllers.get(message.id)?.[message.at]?.abort();
    else if (message.kind === "release") {
      this.#objects.delete(message.id);
      this.#controllers.delete(message.id);
    }
  }

  async #respond(call: Call): Promise<void> {
    const { id } = call;
    const target: { readonly isAutocommit?: boolean } | undefined = this.#objects.get(call.target);
    const response = await this.#invoke(call, target).catch(toFailure);
    if (!this.#objects.has(id)) this.#controllers.delete(id);
    this.publishStatus();
    this.#post({ kind: "response", id, isAutocommit: target?.isAutocommit, ...response });
  }

  async #invoke({ id, method, args, keeps }: Call, target: object | undefined): Promise<Response> {
    if (target === undefined) throw closedError();
    const toSignal = (placeholder: unknown): AbortSignal | undefined => {
      if (!(placeholder instanceof Boolean)) return undefined;
      const controller = new AbortController();
      this.#controllers.set(id, [...(this.#controllers.get(id) ?? []), controller]);
      if (placeholder.valueOf()) controller.abort();
      return controller.signal;
    };
    const given = args.map((argument) => mapSignals(argument, toSignal));
    // The application's `read` runs in `#watch`. This one makes the stream report the same resets.
    if (method === "watch" && given[1])
      given[0] = { ...(given[0] as object), read: () => undefined };
    const returned: unknown = Reflect.apply(Reflect.get(target, method), target, given);
    const value = returned instanceof Promise ? await returned : returned;
    if (!keeps) return { value };
    this.#objects.set(id, value);
    return { value: { position: value.position, sizeBytes: value.sizeBytes } };
  }

  /** Blocking is safe here, because the application's thread is waiting on the same port. */
  async #watch(id: number, port: BlockingPort): Promise<void> {
    let hasRead = false;
    const read = ({ query }: Pick<Transaction, "query">): void => {
      while (!hasRead) {
        const args = receive<Parameters<typeof query> | null>(port);
        try {
          if (args) send<Response>(port, { value: query(...args) });
          else hasRead = true;
        } catch (error) {
          send(port, toFailure(error));
        }
      }
    };
    const stream = this.#database.watch({ read });
    this.#objects.set(id, stream);
    const response = await stream.next().then((value) => ({ value }), toFailure);
    send(port, hasRead || "failure" in response ? response : toFailure(closedError()));
  }
}
