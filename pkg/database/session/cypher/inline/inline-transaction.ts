import { type Awaitable, invariant, type Position } from "../../../../base/index.ts";
import { TransactionError } from "../../../txn/index.ts";
import { INLINE_LIMITS } from "../../inline/limits.ts";
import type {
  Answer,
  Batch,
  Begun,
  Changes,
  QueryHost,
  Replayed,
  Shown,
  StatementHost,
  TransactionStart,
} from "../protocol.ts";
import type { Statement } from "../statement-run.ts";
import { takeTurn } from "./candidates.ts";
import type { InlineState } from "./inline-engine.ts";
import type { InlineRunner } from "./inline-runner.ts";

export interface InlineTransactionDeps {
  readonly host: QueryHost;
  readonly committed: (at: Position) => Promise<Position>;
}

/**
 * Hosts one transaction: on the calling thread while its statements are short, and on a worker from
 * the first that is not. It makes the position of the read barrier readable itself, if that is needed.
 */
export class InlineTransaction implements StatementHost {
  readonly #deps: InlineTransactionDeps;
  readonly #runner: InlineRunner;
  readonly #position: () => Position;
  #start: TransactionStart | undefined;
  /** Undefined before the first statement. On a worker, only its rows count, and until a replay. */
  #state: InlineState | undefined;
  #isOnWorker = false;
  #hasEnded = false;

  /** @param position - returns that of the transaction's latest read barrier */
  constructor(deps: InlineTransactionDeps, runner: InlineRunner, position: () => Position) {
    this.#deps = deps;
    this.#runner = runner;
    this.#position = position;
  }

  async run(id: number, statement: Statement, given?: TransactionStart): Promise<Answer<Begun>> {
    this.#start ??= given;
    const start = this.#start;
    const state = this.#state;
    invariant(start !== undefined, "the first statement begins the transaction");
    const candidate = this.#hasRoom ? this.#runner.candidates.get(statement.text) : undefined;
    if (candidate !== undefined && !(candidate.writes && start.readOnly)) {
      if (candidate.writes && statement.writeMode === undefined)
        return { value: { needs: "writeMode" } };
      const request = { statement, start, state, candidate, position: this.#position() };
      const ran = takeTurn(candidate, statement) ? await this.#runner.run(request) : undefined;
      if (ran !== undefined) {
        this.#state = ran.state;
        return { value: ran.started };
      }
    }
    return this.#onWorker(id, (moved) => this.#deps.host.run(id, statement, moved));
  }

  async replay(id: number, shown: readonly Shown[]): Promise<Answer<Replayed>> {
    if (!this.#isOnWorker) {
      const request = { start: this.#start as TransactionStart, state: this.#here(), shown };
      const again = await this.#runner.replay(request, this.#position());
      if (again !== undefined) {
        this.#state = again.state;
        return { value: again.replayed };
      }
    }
    const response = await this.#onWorker(id, (moved) => this.#deps.host.replay(id, shown, moved));
    this.#state = undefined;
    return response;
  }

  fetch(id: number, statement: number): Awaitable<Answer<Batch>> {
    const value = this.#state?.rows[statement];
    return value === undefined ? this.#deps.host.fetch(id, statement) : { value };
  }

  discard(id: number, statement: number): Awaitable<Answer<Batch>> {
    const summary = this.#state?.rows[statement]?.summary;
    if (summary === undefined) return this.#deps.host.discard(id, statement);
    return { value: { rows: "", ends: [], summary } };
  }

  changes(id: number): Awaitable<Answer<Changes>> {
    if (this.#isOnWorker) return this.#deps.host.changes(id);
    const { changes } = this.#here();
    invariant(changes !== undefined, "only a transaction with writes commits");
    return { value: changes };
  }

  end(id: number): void {
    this.#hasEnded = true;
    if (this.#isOnWorker) this.#deps.host.end(id);
  }

  get #hasRoom(): boolean {
    if (this.#isOnWorker || this.#state === undefined) return !this.#isOnWorker;
    const { statements, writeSet } = this.#state.saved;
    const entities = writeSet === undefined ? 0 : writeSet.nodes.length + writeSet.edges.length;
    return statements.length < INLINE_LIMITS.statementsMax && entities <= INLINE_LIMITS.entitiesMax;
  }

  #here(): InlineState {
    invariant(this.#state !== undefined, "a statement has run");
    return this.#state;
  }

  /** QU-37. @param call - receives the start of the transaction if the worker does not have it yet */
  async #onWorker<T>(id: number, call: (start?: TransactionStart) => Awaitable<T>): Promise<T> {
    await this.#deps.committed(this.#position());
    if (this.#hasEnded) throw new TransactionError("canceled");
    if (this.#isOnWorker) return call();
    this.#isOnWorker = true;
    const start = this.#start as TransactionStart;
    if (this.#state === undefined) return call(start);
    const { saved, generation } = this.#state;
    const isRestored = generation !== this.#runner.generation;
    const response = await call({ ...start, resumed: { saved, isRestored } });
    if (isRestored || generation === this.#runner.generation) return response;
    // A restore has overtaken the call, so the worker may have taken the saved keys for valid.
    this.#deps.host.end(id);
    this.#isOnWorker = false;
    return this.#onWorker(id, call);
  }
}
