import { isDeepStrictEqual } from "node:util";
import { isPromiseLike } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { isAccepted, UNKNOWN_OUTCOME } from "../../replication/outcomes/outcome-files.ts";
import { REJECTION_CODES, reject, rejectionOf } from "../../state-machine/definition.ts";
import type { FunctionCall, Transaction, TransactionFunctions } from "../api/transactions.ts";
import { type BlockingPort, receive, send } from "../blocking-port.ts";
import { fromRejection, invalid, type Rejection, SqliteError, toRejection } from "../errors.ts";
import { type PackedResult, type StatementResult, unpackResult } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import {
  checkParams,
  type Packed,
  pack,
  parse,
  type SqlParams,
  stringify,
  unpack,
} from "../values.ts";
import type { Completion, ToWriter } from "../writer/messages.ts";

interface Attempt {
  state: "running" | "waiting" | "differs" | "ended";
  statements: number;
  /** The function has thrown something other than a rejection or the error of a statement. */
  hasException?: boolean;
}

/**
 * Makes `openSqlite` return, and resolves once the code after it has run.
 * @returns undefined if that code has run already
 */
export type AwaitProgram = () => Promise<void> | undefined;

/**
 * Runs one call of a transaction function. The function is a closure of the application's thread,
 * and its statements run in the writer thread. Below format level 9 the call is in the log and runs
 * on every node, so a slow statement unwinds the function to free the event loop. It then runs
 * again from the recorded responses.
 */
export class FunctionRunner {
  readonly #port: BlockingPort;
  readonly #call: FunctionCall;
  readonly #function: TransactionFunctions[string] | undefined;
  readonly #statements: Packed[] = [];
  readonly #responses: Completion[] = [];
  readonly #awaitProgram: AwaitProgram | undefined;
  /** The call may have been acknowledged, but its outcome is not recorded. */
  #isUnchecked: boolean;

  constructor(
    port: BlockingPort,
    functions: TransactionFunctions,
    call: FunctionCall,
    awaitProgram: AwaitProgram | undefined,
  ) {
    this.#awaitProgram = awaitProgram;
    this.#isUnchecked = call.expected === UNKNOWN_OUTCOME;
    this.#port = port;
    this.#call = call;
    this.#function = Object.hasOwn(functions, call.name) ? functions[call.name] : undefined;
  }

  /** @param response - to the statement at which the function was unwound */
  run(response?: Completion): void {
    if (response !== undefined) this.#responses.push(response);
    const attempt: Attempt = { state: "running", statements: 0 };
    let completion = this.#invoke(attempt);
    if (attempt.state === "waiting") return;
    if (attempt.state === "differs" || attempt.statements < this.#statements.length) {
      completion = this.#failure("is not deterministic: a second run gave other statements");
    }
    attempt.state = "ended";
    if (typeof completion !== "string" && this.#retryAfterOpen(attempt)) return;
    send<ToWriter>(this.#port, { kind: "return", completion });
  }

  /** A replay can run inside `openSqlite`, before the program has initialized what the function uses. */
  #retryAfterOpen({ hasException }: Attempt): boolean {
    const { expected } = this.#call;
    const mayHaveSucceeded = expected ? isAccepted(expected) : this.#isUnchecked || hasException;
    const initialized = mayHaveSucceeded ? this.#awaitProgram?.() : undefined;
    if (initialized === undefined) return false;
    this.#isUnchecked = !expected;
    void initialized.then(() => this.run());
    return true;
  }

  #invoke(attempt: Attempt): Completion {
    const run = this.#function;
    if (run === undefined) return this.#failure("is missing from this program");
    // The checksums of a logged call cover its statements as JSON.
    const encode = this.#call.isOnlyRun ? pack : stringify;
    const execute = <R>(sql: string, params?: SqlParams): StatementResult<R> =>
      unpackResult(this.#execute(attempt, encode([sql, checkParams(params)])));
    const tx: Transaction = {
      ...this.#call.context,
      execute,
      query: <R>(sql: string, params?: SqlParams) => execute<R>(sql, params).rows,
      reject,
    };
    try {
      const result = run(tx, unpack(this.#call.args) as never);
      if (!isPromiseLike(result)) return stringify(result);
      result.then(undefined, () => {});
      throw invalid(`transaction function ${this.#call.name} must be synchronous`);
    } catch (error) {
      return this.#toRejection(error, attempt);
    }
  }

  #execute(attempt: Attempt, text: Packed): PackedResult {
    const at = attempt.statements;
    attempt.statements += 1;
    if (attempt.state === "running" && at === this.#statements.length) {
      this.#statements.push(text);
      send<ToWriter>(this.#port, { kind: "statement", text });
      const waitMs = this.#call.isOnlyRun ? undefined : SQLITE_LIMITS.functionWaitMs;
      const next = receive<{ completion: Completion }>(this.#port, waitMs);
      if (next === undefined) attempt.state = "waiting";
      else this.#responses.push(next.completion);
    }
    if (attempt.state === "running" && !isDeepStrictEqual(this.#statements[at], text))
      attempt.state = "differs";
    if (attempt.state !== "running")
      throw invalid("this run of the transaction function has ended");
    const response = this.#responses[at] as Completion;
    if (typeof response !== "string") throw fromRejection(response);
    return parse(response) as PackedResult;
  }

  #toRejection(error: unknown, attempt: Attempt): Rejection {
    const isOwn = error instanceof SqliteError || error instanceof ReplicationError;
    const rejection = isOwn ? toRejection(error) : rejectionOf(error);
    if (rejection !== undefined && REJECTION_CODES.some((code) => code === rejection.code)) {
      return { code: rejection.code, message: String(rejection.message) };
    }
    const { name, message = String(error) } = Object(error) as Partial<Error>;
    if (name === "RangeError" && /call stack|allocation failed/.test(message)) {
      return this.#failure(`exceeded a limit of this node: ${message}`);
    }
    attempt.hasException = true;
    if (
      this.#isUnchecked &&
      name === "ReferenceError" &&
      isOuterVariable(message, String(this.#function))
    ) {
      return this.#failure(
        `uses a variable that must be initialized before openSqlite: ${message}`,
      );
    }
    const thrown = name === undefined ? message : `${name}: ${message}`;
    return {
      code: "INVALID",
      message: `transaction function ${this.#call.name} was rolled back: ${thrown}`,
    };
  }

  /** Other replicas may succeed with a logged call, so for one this stops the node. */
  #failure(problem: string): Rejection {
    return {
      code: "STORAGE_FAILED",
      message: `transaction function ${this.#call.name} ${problem}`,
    };
  }
}

const UNINITIALIZED = /^Cannot access '(.+)' before initialization$/;
/** Captures the name or the destructuring pattern. */
const DECLARATION = /\b(?:const|let|class)\b\s*([{[][^}\]]*|[^\s=;,{]+)/g;

/** A function that reads its own variable too early fails on every replica alike. */
function isOuterVariable(message: string, source: string): boolean {
  const variable = UNINITIALIZED.exec(message)?.[1];
  const declared = [...source.matchAll(DECLARATION)].flatMap(([, names = ""]) =>
    names.split(/[\s{[,:.]+/),
  );
  return variable !== undefined && !declared.includes(variable);
}
