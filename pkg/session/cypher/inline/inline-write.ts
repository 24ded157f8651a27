import { invariant, type Position } from "../../../base/index.js";
import { TransactionError } from "../../../txn/index.js";
import type {
  Answer,
  Batch,
  Begun,
  Changes,
  QueryHost,
  Replayed,
  Shown,
  Started,
  StatementHost,
  TransactionStart,
} from "../protocol.js";
import type { Statement } from "../statement-run.js";
import type { InlineRunner } from "./inline-runner.js";
import type { StatementProfile } from "./statement-profiles.js";

export interface InlineWriteDeps {
  readonly host: QueryHost;
  readonly committed: (at: Position) => Promise<Position>;
}

/**
 * Hosts one autocommit write: on the calling thread while its executions are short, and on a worker
 * from the first that is not. It passes the statement's read barrier itself, if that is needed.
 */
export class InlineWrite implements StatementHost {
  readonly #deps: InlineWriteDeps;
  readonly #runner: InlineRunner;
  readonly #profile: StatementProfile;
  readonly #position: Position;
  #start: TransactionStart | undefined;
  #statement: Statement | undefined;
  /** The latest execution, unless a worker has the transaction. */
  #started: Started | undefined;
  #isOnWorker = false;
  #hasEnded = false;

  constructor(
    deps: InlineWriteDeps,
    runner: InlineRunner,
    profile: StatementProfile,
    position: Position,
  ) {
    this.#deps = deps;
    this.#runner = runner;
    this.#profile = profile;
    this.#position = position;
  }

  async run(id: number, statement: Statement, start?: TransactionStart): Promise<Answer<Begun>> {
    this.#start ??= start;
    if (statement.writeMode === undefined) return { value: { needs: "writeMode" } };
    this.#statement = statement;
    const started = await this.#attempt();
    return started === undefined ? this.#moveToWorker(id) : { value: started };
  }

  async replay(id: number, shown: readonly Shown[]): Promise<Answer<Replayed>> {
    if (!this.#isOnWorker) {
      // The client has seen nothing yet, so any execution on a newer snapshot will do.
      const started = await this.#attempt();
      if (started !== undefined) return { value: { changes: started.intent as Changes } };
      const moved = await this.#moveToWorker(id);
      if ("failed" in moved) return moved;
    }
    return this.#deps.host.replay(id, shown);
  }

  async fetch(id: number, statement: number): Promise<Answer<Batch>> {
    if (this.#started === undefined) return this.#deps.host.fetch(id, statement);
    return { value: this.#started.first };
  }

  async discard(id: number, statement: number): Promise<Answer<Batch>> {
    if (this.#started === undefined) return this.#deps.host.discard(id, statement);
    return { value: { rows: "", ends: [], summary: this.#started.first.summary } };
  }

  end(id: number): void {
    this.#hasEnded = true;
    if (this.#isOnWorker) this.#deps.host.end(id);
  }

  async #attempt(): Promise<Started | undefined> {
    const [statement, start] = [this.#statement, this.#start];
    invariant(statement !== undefined && start !== undefined, "the statement has started");
    const request = { statement, start, profile: this.#profile, position: this.#position };
    this.#started = await this.#runner.attempt(request);
    return this.#started;
  }

  async #moveToWorker(id: number): Promise<Answer<Begun>> {
    await this.#deps.committed(this.#position);
    if (this.#hasEnded) throw new TransactionError("canceled");
    this.#isOnWorker = true;
    return this.#deps.host.run(id, this.#statement as Statement, this.#start);
  }
}
