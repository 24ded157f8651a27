import { TransientMap } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/index.ts";
import type { Arguments, Lease, Method, Result } from "../../../threads/index.ts";
import { TransactionError } from "../../txn/index.ts";
import type { QueryEngines, QueryPool } from "../query-pool.ts";
import { withTables } from "./parameter-tables.ts";
import type { QueryHost, TransactionStart } from "./protocol.ts";

type Engine = QueryEngines["cypher"];

/** Runs Cypher in the worker pool. A transaction stays on the worker that it first calls. */
export class ThreadHost implements QueryHost {
  readonly #pool: QueryPool;
  readonly #leases = new TransientMap<number, Lease<Engine>>();
  #isClosed = false;

  constructor(pool: QueryPool) {
    this.#pool = pool;
  }

  async run(...args: Arguments<Engine, "run">): Promise<Result<Engine, "run">> {
    this.#begin(args[0], args[2]);
    args[1] = withTables(args[1]);
    return this.#call("run", args);
  }

  async replay(...args: Arguments<Engine, "replay">): Promise<Result<Engine, "replay">> {
    this.#begin(args[0], args[2]);
    return this.#call("replay", args);
  }

  readonly fetch = this.#forward("fetch");
  readonly discard = this.#forward("discard");
  readonly proceed = this.#forward("proceed");
  readonly changes = this.#forward("changes");

  async survey(...args: Arguments<Engine, "survey">): Promise<Result<Engine, "survey">> {
    return this.#pool.lease("cypher").call("survey", ...args);
  }

  preloadVectors(indexes: readonly string[]): Promise<void> {
    return this.#pool.lease("cypher").call("preloadVectors", indexes);
  }

  end(id: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    this.#leases.delete(id);
    lease.held = 0;
    lease.tell("end", id);
  }

  /** Closes the connections to the database file, which a restore replaces. */
  release(): Promise<void> {
    return this.#pool.broadcast("cypher", "release");
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const id of [...this.#leases.keys()]) this.end(id);
  }

  #begin(id: number, start: TransactionStart | undefined): void {
    if (this.#isClosed) throw new ReplicationError("CLOSED", "the query engines have been closed");
    if (start === undefined) return;
    this.end(id);
    const lease = this.#pool.lease("cypher", start.cancel);
    lease.held = 1;
    this.#leases.set(id, lease);
  }

  #forward<Name extends Method<Engine>>(method: Name) {
    return (...args: Arguments<Engine, Name>): Promise<Result<Engine, Name>> =>
      this.#call(method, args);
  }

  /** @param args - begin with the id of the transaction */
  #call<Name extends Method<Engine>>(
    method: Name,
    args: Arguments<Engine, Name>,
  ): Promise<Result<Engine, Name>> {
    const lease = this.#leases.get(args[0] as number);
    return lease?.call(method, ...args) ?? Promise.reject(new TransactionError("canceled"));
  }
}
