import type { NodeId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Logger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import {
  type Arbiter,
  ArbiterError,
  type LeaseRecord,
  type LeaseResponse,
} from "../ports/index.ts";
import type { ArbiterRequest, HaInput } from "./core/effects.ts";

export interface LeaseKeeperDeps {
  readonly arbiter: Arbiter;
  readonly self: NodeId;
  /**
   * Maps an internal node id, which may be an address, to the node name stored in the lease record;
   * undefined if the name is not known yet.
   */
  nameOf(id: NodeId): NodeId | undefined;
  /** Maps a node name from the lease record to the failover protocol's internal node id. */
  idOf(name: NodeId): NodeId;
  readonly ttlMs: number;
  readonly logger: Logger;
  input(input: HaInput): void;
}

/**
 * Sends the failover protocol's lease requests to the arbiter and returns the results to the
 * protocol, translating between node ids and names.
 */
export class LeaseKeeper {
  readonly #deps: LeaseKeeperDeps;
  readonly #pending = new Set<Promise<void>>();
  /**
   * Names of the in-sync standbys seen in the lease record, by node id. Includes nodes that this
   * node has not contacted.
   */
  readonly #recorded = new Map<NodeId, NodeId>();
  #unwatch: (() => void) | undefined;
  /** Why the last lease request failed; undefined if it succeeded. */
  #requestError: string | undefined;
  #watchError: string | undefined;

  constructor(deps: LeaseKeeperDeps) {
    this.#deps = deps;
  }

  watch(): void {
    const { arbiter, input } = this.#deps;
    this.#unwatch = arbiter.watch(
      (record) => input({ kind: "lease_seen", record: this.#toCoreRecord(record) }),
      (error) => {
        this.#watchError = error;
      },
    );
  }

  /** Why the arbiter cannot be used. A primary keeps renewing its lease; a standby only watches. */
  error(isPrimary: boolean): string | undefined {
    return isPrimary ? this.#requestError : this.#watchError;
  }

  ask(id: number, request: ArbiterRequest): void {
    const call = this.#call(request).then(
      (response) => {
        this.#onReachable();
        const { ok, record } = response;
        this.#deps.input({
          kind: "arbiter",
          id,
          answer: { ok, record: this.#toCoreRecord(record) },
        });
      },
      (error: unknown) => {
        this.#onUnreachable(error);
        const isRefused = error instanceof ArbiterError && error.code === "REFUSED";
        const refusal = isRefused ? error.message : undefined;
        this.#deps.input({ kind: "arbiter", id, answer: null, refusal });
      },
    );
    this.#pending.add(call);
    void call.finally(() => this.#pending.delete(call));
  }

  /** Waits for requests in flight, such as a lease release, before closing the arbiter. */
  async close(): Promise<void> {
    this.#unwatch?.();
    await Promise.allSettled([...this.#pending]);
    await this.#deps.arbiter.close();
  }

  async #call(request: ArbiterRequest): Promise<LeaseResponse> {
    const { arbiter, ttlMs } = this.#deps;
    const self = this.#name(this.#deps.self);
    switch (request.op) {
      case "read":
        return { ok: true, record: await arbiter.read() };
      case "acquire": {
        const { epoch, ifEpoch, force } = request;
        const ifInSync = request.ifInSync?.map((id) => this.#recorded.get(id) ?? this.#name(id));
        const inSync = request.inSync.map((id) => this.#name(id));
        return arbiter.acquire({ candidate: self, epoch, ifEpoch, ifInSync, inSync, ttlMs, force });
      }
      case "renew":
        return arbiter.renew({ holder: self, epoch: request.epoch, ttlMs });
      case "record": {
        const inSync = request.inSync.map((id) => this.#name(id));
        return arbiter.recordInSync({ holder: self, epoch: request.epoch, inSync });
      }
      default:
        return arbiter.release({ holder: self, epoch: request.epoch });
    }
  }

  #name(id: NodeId): NodeId {
    const name = this.#deps.nameOf(id);
    if (name !== undefined) return name;
    throw new ReplicationError("NO_STANDBY", `the name of ${id} is not known yet`);
  }

  #toCoreRecord(record: LeaseRecord): LeaseRecord {
    const { idOf } = this.#deps;
    const holder = record.holder === null ? null : idOf(record.holder);
    const inSync = record.inSync.map((name) => {
      const id = idOf(name);
      this.#recorded.set(id, name);
      return id;
    });
    return { ...record, holder, inSync };
  }

  #onReachable(): void {
    if (this.#requestError === undefined) return;
    this.#requestError = undefined;
    this.#deps.logger.log("info", "arbiter_back", "[failover] The arbiter answers again");
  }

  #onUnreachable(error: unknown): void {
    const isLogged = this.#requestError !== undefined;
    const reason = messageOf(error);
    this.#requestError = reason;
    if (isLogged) return;
    const text = "[failover] The arbiter does not answer";
    this.#deps.logger.log("warn", "arbiter_lost", text, { reason });
  }
}
