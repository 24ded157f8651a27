import type { Position } from "../../../base/index.ts";
import {
  type ContentCheck,
  type ContentQuery,
  type ContentResults,
  StateMachineError,
} from "../../../replication/ports/index.ts";
import type { StateRules } from "../../apply/state-engine.ts";
import { type Connection, openConnection } from "../connection.ts";
import type { SqliteModel } from "../model.ts";
import { readState } from "../schema.ts";
import { checkStore } from "./check-store.ts";
import { walGrowthGuard } from "./scrub-pace.ts";

/** Small, because a scan reads most pages once and the thread never releases cache memory. */
const CACHE_KIB = 512;

/** A read snapshot on a dedicated connection, for integrity checks and replica comparison. */
export class ContentView {
  readonly #model: SqliteModel<StateRules>;
  readonly #path: string;
  readonly #soon: ((run: () => void) => void) | undefined;
  #connection: Connection | undefined;

  /**
   * @param soon - schedules the next step of a scan, so that other work can run in between. If
   * omitted, a scan runs to completion without yielding.
   */
  constructor(model: SqliteModel<StateRules>, path: string, soon?: (run: () => void) => void) {
    this.#model = model;
    this.#path = path;
    this.#soon = soon;
  }

  fix(): Position {
    this.close();
    const connection = openConnection(this.#path, "read");
    try {
      connection.pragma(`cache_size = -${CACHE_KIB}`);
      connection.exec("BEGIN");
      const state = readState(connection);
      if (state === undefined)
        throw new StateMachineError("STORAGE_FAILED", "the store has no committed state yet");
      this.#connection = connection;
      return state.position;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  async inspect<Kind extends keyof ContentResults>(
    query: ContentQuery & { readonly kind: Kind },
  ): Promise<ContentResults[Kind]> {
    const connection = this.#opened();
    const result = await this.#model.inspect(connection, query, this.#pauseOn(connection));
    return result as ContentResults[Kind];
  }

  /**
   * Verifies all data in a snapshot of its own.
   * @throws StateMachineError `STORAGE_FULL` if the snapshot makes the -wal file grow too large
   */
  async check(diskReserveBytes?: number): Promise<ContentCheck> {
    this.fix();
    const connection = this.#opened();
    const pause = this.#pauseOn(connection);
    const checkWalGrowth = walGrowthGuard(this.#path, diskReserveBytes);
    try {
      return await checkStore(connection, this.#model, () => pause().then(checkWalGrowth));
    } finally {
      if (this.#connection === connection) this.close();
    }
  }

  /** Closes the connection, which releases the read snapshot. Idempotent. */
  close(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.close();
  }

  #pauseOn(connection: Connection): () => Promise<void> {
    return async () => {
      if (this.#soon === undefined) return;
      await new Promise<void>((resolve) => this.#soon?.(resolve));
      if (this.#opened() !== connection) throw releasedError();
    };
  }

  #opened(): Connection {
    if (this.#connection === undefined) throw releasedError();
    return this.#connection;
  }
}

function releasedError(): StateMachineError {
  return new StateMachineError("STORAGE_FAILED", "the content snapshot has been released");
}
