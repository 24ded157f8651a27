import { type Api, ApiError, problemOf, rejection } from "../api/client.ts";
import { type QueryRequest, runQuery } from "../api/query.ts";
import { KEPT_CHARS_MAX, type QueryResult, ResultReader } from "../api/result-reader.ts";
import { ExplicitTransaction } from "../api/transaction.ts";
import type { JsonMap, Problem } from "../api/types.ts";
import { QUOTED } from "../query/cypher-syntax.ts";
import { type CommandTarget, commandError, type Output, runCommand } from "./commands.ts";
import type { ScriptInput } from "./inputs.ts";
import { mayWrite } from "./writes.ts";

export interface Script {
  readonly inputs: readonly ScriptInput[];
  readonly parameters: JsonMap;
  /** With `explain`, statements are only planned, and no transaction begins or ends. */
  readonly mode: "read" | "write" | "explain";
  /** The transaction that an earlier script left open. */
  readonly transaction?: ExplicitTransaction | undefined;
  /** The procedures that are known not to write. */
  readonly readProcedures?: readonly string[] | undefined;
  onParameters?(parameters: JsonMap): void;
}

/** The outcome of one statement or command. */
export interface Step {
  readonly input: ScriptInput;
  readonly elapsedMs: number;
  readonly result: QueryResult;
  readonly output?: Output;
  /** The explicit transaction in which the step ran. */
  readonly transaction: ExplicitTransaction | undefined;
  /** The user pressed Cancel during this step, which may have completed all the same. */
  readonly isCancelled: boolean;
}

/** Runs statements and commands in order, up to the first failure. */
export class ScriptRun implements CommandTarget {
  readonly steps: Step[] = [];
  /** The rows that the running statement has received. */
  rowCount = 0;
  parameters: JsonMap;
  readonly #api: Api;
  readonly #script: Script;
  readonly #cancellation = new AbortController();
  #transaction: ExplicitTransaction | undefined;
  /** Lets each statement read the writes of the earlier ones, on any node and at any read level. */
  #bookmark: string | undefined;
  #hasExited = false;
  #keptChars = 0;
  #oldestKept = 0;

  constructor(api: Api, script: Script) {
    this.#api = api;
    this.#script = script;
    this.parameters = script.parameters;
    this.#transaction = script.transaction;
  }

  get inputs(): readonly ScriptInput[] {
    return this.#script.inputs;
  }

  get isCancelled(): boolean {
    return this.#cancellation.signal.aborted;
  }

  /** The transaction that is open. */
  get transaction(): ExplicitTransaction | undefined {
    return this.#transaction?.state === "open" ? this.#transaction : undefined;
  }

  /** If so, an interruption may leave its work half done. */
  get mayWrite(): boolean {
    return this.inputs.some(({ kind, text }) => kind === "statement" && this.#mayWrite(text));
  }

  /** Never rejects: a failure is the `problem` of the last step. */
  async execute(): Promise<void> {
    for (const input of this.inputs) {
      const step = await this.#step(input);
      this.#keep(step);
      if (this.#hasExited) return;
      if (step.result.problem === undefined && !this.isCancelled) continue;
      // A later :commit must not apply a part of the script.
      const { transaction, inputs, steps } = this;
      const ranIn = (one: Step) =>
        one.input.kind === "statement" && one.transaction === transaction;
      if (inputs.length > 1 && steps.some(ranIn)) await transaction?.abandon();
      return;
    }
  }

  cancel(): void {
    this.#cancellation.abort();
  }

  setParameters(parameters: JsonMap): void {
    this.parameters = parameters;
    this.#script.onParameters?.(parameters);
  }

  async read(statement: string): Promise<QueryResult> {
    const result = await this.#run(statement, "read", this.transaction);
    if (result.problem !== undefined) throw new ApiError(result.problem);
    return result;
  }

  async begin(): Promise<void> {
    if (this.transaction?.hasEnded === false)
      throw commandError("A transaction is already open.", "End it with :commit or :rollback.");
    const { signal } = this.#cancellation;
    this.#transaction = await ExplicitTransaction.begin(this.#api, this.#bookmark, signal);
  }

  async end(how: "commit" | "rollback"): Promise<void> {
    const { transaction } = this;
    if (transaction === undefined)
      throw commandError("No transaction is open.", "Begin one with :begin.");
    await transaction[how](this.#cancellation.signal);
    this.#bookmark = transaction.bookmark ?? this.#bookmark;
  }

  exit(): void {
    this.#hasExited = true;
  }

  async #step(input: ScriptInput): Promise<Step> {
    const { mode } = this.#script;
    // A plan needs no transaction, which its error would roll back.
    const transaction = /^\s*EXPLAIN\b/i.test(input.text) ? undefined : this.transaction;
    const startedMs = performance.now();
    const stepOf = (result: QueryResult): Step => {
      const elapsedMs = performance.now() - startedMs;
      return { input, result, transaction, elapsedMs, isCancelled: this.isCancelled };
    };
    this.rowCount = 0;
    if (input.ambiguity !== undefined) {
      const { reason, hint } = input.ambiguity;
      return stepOf(failed(rejection("The statement was not run", reason, hint).problem));
    }
    if (input.kind === "command") {
      const isSkipped = mode === "explain" && /^:(begin|commit|rollback)\b/.test(input.text);
      try {
        const output = isSkipped ? "Skipped by Explain" : await runCommand(this, input.text);
        return { ...stepOf(new ResultReader()), output };
      } catch (error) {
        return stepOf(failed(problemOf(error)));
      }
    }
    const statement = mode === "explain" ? explained(input.text) : input.text;
    const result = await this.#run(statement, mode === "read" ? "read" : "write", transaction);
    const problem = result.problem && inScript(result.problem, input, statement);
    return stepOf(Object.assign(result, { problem }));
  }

  async #run(
    statement: string,
    mode: QueryRequest["mode"],
    transaction: ExplicitTransaction | undefined,
  ): Promise<QueryResult> {
    const request = { statement, parameters: this.parameters, mode };
    if (transaction !== undefined) {
      const running = transaction.run(request, this.#cancellation.signal);
      return running.catch((error: unknown) => failed(problemOf(error)));
    }
    const result = await runQuery(this.#api, request, {
      bookmark: this.#bookmark,
      cancellation: this.#cancellation.signal,
      onProgress: (rows) => {
        this.rowCount = rows;
      },
    });
    this.#bookmark = result.bookmark ?? this.#bookmark;
    const { problem } = result;
    if (problem?.outcome !== "unknown" || (mode === "write" && this.#mayWrite(statement)))
      return result;
    return Object.assign(result, { problem: { ...problem, outcome: "not_applied" } });
  }

  #mayWrite(statement: string): boolean {
    return this.#script.mode === "write" && mayWrite(statement, this.#script.readProcedures);
  }

  /** Bounds the memory of a script by dropping the rows of its oldest steps. */
  #keep(step: Step): void {
    this.steps.push(step);
    this.#keptChars += step.result.keptChars;
    while (this.#keptChars > KEPT_CHARS_MAX && this.#oldestKept < this.steps.length - 1) {
      const oldest = this.steps[this.#oldestKept]!;
      const result = { ...oldest.result, rows: [], unparsedRows: [], keptChars: 0 };
      this.steps[this.#oldestKept] = { ...oldest, result };
      this.#keptChars -= oldest.result.keptChars;
      this.#oldestKept += 1;
    }
  }
}

const failed = (problem: Problem): QueryResult => Object.assign(new ResultReader(), { problem });

const POSITION = /\(line (\d+), column (\d+) \(offset: \d+\)\)/;

/** Makes an error's position refer to the script instead of the `statement` that was sent. */
function inScript(problem: Problem, input: ScriptInput, statement: string): Problem {
  if (problem.position === undefined) return problem;
  const added = statement.length - input.text.length;
  const offset = input.offset + Math.max(0, problem.position.offset - added);
  const detail = problem.detail.replace(POSITION, (_, line: string, column: string) => {
    const shift = line === "1" ? input.indent - added : 0;
    return `(line ${input.line + Number(line) - 1}, column ${Math.max(1, Number(column) + shift)})`;
  });
  return { ...problem, detail, position: { offset } };
}

/** The mode may follow query options, as in `CYPHER 5 runtime=slotted PROFILE`. */
const MODE_PREFIX = /^\s*(?:CYPHER(?:\s+[\d.]+)?(?:\s+\w+\s*=\s*\w+)*\s+)?(?:EXPLAIN|PROFILE)\b/i;

/** `PROFILE` would execute the statement, so it is replaced. Both words have seven letters. */
function explained(statement: string): string {
  const code = statement.replace(QUOTED, (text) => " ".repeat(text.length));
  const [found] = MODE_PREFIX.exec(code) ?? [];
  if (found === undefined) return `EXPLAIN ${statement}`;
  return `${statement.slice(0, found.length - 7)}EXPLAIN${statement.slice(found.length)}`;
}
