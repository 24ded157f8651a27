import { InvariantViolation } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, AdminResult, Handler, ModeHost } from "../mode/mode.ts";
import { REQUESTS, type RequestSpec } from "../requests.ts";
import { toReplicationError } from "./admin-rpc.ts";

export interface DispatcherDeps {
  host(): ModeHost<unknown, never>;
  /** The handlers of the replication mode. Called once, at the first request. */
  handlers(): Readonly<Record<string, Handler>>;
}

/** Executes requests on this node. Errors are results; nothing rejects. */
export class Dispatcher {
  readonly #deps: DispatcherDeps;
  /** By the name in peer messages. */
  readonly #served = new Map<string, RequestSpec & { readonly handler: Handler }>();

  constructor(deps: DispatcherDeps) {
    this.#deps = deps;
  }

  async execute({ action, args }: AdminCommand, isFromClient: boolean): Promise<AdminResult> {
    const row = this.rowOf(action);
    if (row === undefined || (row.from === "client" && !isFromClient))
      return new ReplicationError("CONFLICT", `mode ${this.#deps.host().mode} has no "${action}"`);
    try {
      return await row.handler(args, isFromClient);
    } catch (error) {
      if (error instanceof InvariantViolation) this.#deps.host().fail(error);
      return toReplicationError(error);
    }
  }

  /** @returns undefined if this node does not serve the request */
  protected rowOf(action: string): (RequestSpec & { readonly handler: Handler }) | undefined {
    if (this.#served.size === 0) {
      const { mode, handlers } = this.#deps.host();
      for (const [name, handler] of Object.entries({ ...handlers, ...this.#deps.handlers() })) {
        const row = REQUESTS.get(name);
        if (row?.modes.includes(mode))
          this.#served.set(row.sentAs?.[mode] ?? name, { ...row, handler });
      }
    }
    return this.#served.get(action);
  }
}
