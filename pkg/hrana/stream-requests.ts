/** Runs the requests that HTTP and WebSocket have in common, and encodes their responses. */

import { messageOf } from "../base/message-of.ts";
import type { ConnectionResult } from "../sqlite/api/connection.ts";
import { statementsOf, verbOf } from "../sqlite/sql/classify.ts";
import { parametersOf } from "../sqlite/sql/parameters.ts";
import { textOf, tokenize } from "../sqlite/sql/tokens.ts";
import { endsTurn, nextTurn } from "./admission.ts";
import { holds, type WholeTransaction, wholeTransactionAt } from "./batch-plan.ts";
import type { HranaContext } from "./context.ts";
import type { Allocation } from "./memory.ts";
import { bindStatement, resolveSql } from "./parameters.ts";
import { type Call, partOf } from "./request-ids.ts";
import type { Statement, Step, StreamRequest } from "./requests.ts";
import {
  cursorEntries,
  type EncodedResult,
  encodeBatch,
  encodeColumns,
  encodeError,
  encodeResult,
  encodeValue,
  HranaError,
  type StepOutcome,
} from "./responses.ts";
import { NO_RESULT, type Stream } from "./stream.ts";

/** The memory of a result or a row besides its text. */
const RESULT_BYTES = 256;
const ROW_BYTES = 32;
/** A response is copied when its rows are joined, when it is framed, and into a buffer. */
const RESPONSE_COPIES = 4;
/** BEGIN, COMMIT and ROLLBACK. */
const CONTROL_STEPS = 3;

/** @returns the JSON of the response, for which the call's memory has grown */
export async function respond(stream: Stream, request: StreamRequest, call: Call): Promise<string> {
  stream.checkOpen();
  const response = (result: string): string => `{"type":"${request.type}","result":${result}}`;
  switch (request.type) {
    case "execute":
      return response(encodeResult(await execute(stream, request.statement, call)));
    case "batch":
      return response(encodeBatch(await runBatch(stream, request.steps, call)));
    case "describe":
      return response(await describe(stream, resolveSql(request.sql), call.memory));
    case "sequence":
      await runScript(stream, resolveSql(request.sql), call);
      return '{"type":"sequence"}';
    case "get_autocommit":
      return `{"type":"get_autocommit","is_autocommit":${stream.isAutocommit}}`;
  }
}

/** Runs the whole batch at once, so that a slow reader never holds the write lock. */
export async function openCursor(
  stream: Stream,
  steps: readonly Step[],
  call: Call,
): Promise<Generator<string, void>> {
  return cursorEntries(await runBatch(stream, steps, call));
}

async function runScript(stream: Stream, script: string, call: Call): Promise<void> {
  let at = 0;
  for (const tokens of statementsOf(script)) {
    if (endsTurn(at)) await nextTurn(stream.context);
    // A slice would keep the whole script alive in the caches of statements.
    const sql = structuredClone(textOf(script, tokens));
    await stream.execute({ sql, params: [], tokens, wantsRows: false }, partOf(call, at), false);
    at += 1;
  }
}

async function runBatch(
  stream: Stream,
  steps: readonly Step[],
  call: Call,
): Promise<StepOutcome[]> {
  const outcomes: StepOutcome[] = [];
  const runs = ({ condition }: Step): boolean =>
    condition === undefined || holds(condition, outcomes, stream.isAutocommit);
  const runSteps = async (count: number): Promise<void> => {
    for (const step of steps.slice(outcomes.length, outcomes.length + count)) {
      if (endsTurn(outcomes.length)) await nextTurn(stream.context);
      const part = partOf(call, outcomes.length);
      outcomes.push(runs(step) ? await settle(execute(stream, step.statement, part), call) : {});
    }
  };
  for (let at = 0; at < steps.length; at = outcomes.length) {
    const whole =
      stream.isAutocommit && runs(steps[at] as Step) ? wholeTransactionAt(steps, at) : undefined;
    const count = whole === undefined ? 1 : whole.statements.length + CONTROL_STEPS;
    const together = whole?.takesLock ? await runWhole(stream, whole, partOf(call, at)) : undefined;
    if (together !== undefined) for (let n = 0; n < count; n += 1) outcomes.push(together[n] ?? {});
    else if (whole?.takesLock === false)
      await stream.context.readBatches.run(() => runSteps(count));
    else await runSteps(count);
  }
  return outcomes;
}

/** @returns the outcomes that the steps would have had one by one, with holes for the skipped ones */
async function runWhole(
  stream: Stream,
  { statements }: WholeTransaction,
  call: Call,
): Promise<StepOutcome[] | undefined> {
  const { context } = stream;
  const startMs = context.clock.monotonicMs();
  const encode = (result: ConnectionResult, wantsRows = false): Promise<EncodedResult> =>
    encodeWithin(context, call.memory, { result, wantsRows, startMs });
  try {
    call.memory.reserve(statements.length * RESULT_BYTES);
    const outcome = await stream.executeWhole(statements, call);
    if (outcome === undefined) return undefined;
    const { results, error } = outcome;
    const outcomes = [await settle(encode(NO_RESULT), call)];
    for (const [at, result] of results.entries()) {
      const encoded = encode(result, statements[at]?.wantsRows);
      outcomes.push(
        await settle(error ? encoded : encoded.catch(rowsDropped("the batch was committed")), call),
      );
    }
    if (error !== undefined) outcomes.push(failure(error, call));
    const lastInsertRowid = results.at(-1)?.lastInsertRowid ?? 0n;
    outcomes[statements.length + (error ? 2 : 1)] = await settle(
      encode({ ...NO_RESULT, lastInsertRowid }),
      call,
    );
    return outcomes;
  } catch (error) {
    return [failure(error, call)];
  }
}

function settle(result: Promise<EncodedResult>, call: Call): Promise<StepOutcome> {
  return result.then(
    (value) => ({ result: value }),
    (error) => failure(error, call),
  );
}

function failure(thrown: unknown, { memory }: Call): StepOutcome {
  const error = encodeError(thrown);
  memory.add(error.length);
  return { error };
}

async function execute(stream: Stream, given: Statement, call: Call): Promise<EncodedResult> {
  const startMs = stream.context.clock.monotonicMs();
  call.memory.reserve(RESULT_BYTES);
  if (typeof given.sql === "number" && stream.isLost) throw await stream.lostSqlError(call);
  const statement = bindStatement(given);
  const result = await stream.execute(statement, call);
  const encoded = encodeWithin(stream.context, call.memory, {
    result,
    wantsRows: given.wantsRows,
    startMs,
  });
  const isQuery = ["select", "values"].includes(verbOf(statement.tokens));
  return isQuery ? encoded : encoded.catch(rowsDropped("the statement was executed"));
}

function rowsDropped(outcome: string): (error: unknown) => never {
  return (error) => {
    throw new HranaError(
      "RESPONSE_TOO_LARGE",
      `${outcome}, but its rows cannot be returned: ${messageOf(error)}`,
    );
  };
}

interface Executed {
  readonly result: ConnectionResult;
  readonly wantsRows: boolean;
  readonly startMs: number;
}

/** It is not `async`, so that the rows are garbage by the time of the collection. */
function encodeWithin(
  context: HranaContext,
  memory: Allocation,
  executed: Executed,
): Promise<EncodedResult> {
  const { limits, makeRoom } = context;
  const before = memory.bytes;
  try {
    const encoded = encodeRows(context, memory, executed);
    // A burst of large results leaves garbage faster than periodic collections remove it.
    if (makeRoom === undefined || memory.bytes - before <= limits.chunkBytes)
      return Promise.resolve(encoded);
    return makeRoom(RESPONSE_COPIES * memory.bytes).then(() => encoded);
  } catch (error) {
    memory.release(memory.bytes - before);
    return Promise.reject(error);
  }
}

function encodeRows(
  { limits, clock }: HranaContext,
  memory: Allocation,
  { result, wantsRows, startMs }: Executed,
): EncodedResult {
  const { columns, rows, changes, lastInsertRowid } = result;
  // A write has taken effect by now, so a small result is never refused.
  const grantedBytes = memory.bytes + limits.largeBodyBytes;
  const count = (text: string): string => {
    const bytes = Buffer.byteLength(text) + ROW_BYTES;
    if (memory.bytes + bytes <= grantedBytes) memory.add(bytes);
    else memory.reserve(bytes);
    return text;
  };
  const durationMs = (clock.monotonicMs() - startMs).toFixed(3);
  // better-sqlite3 does not report the rows that a statement visits, so these are lower bounds.
  const statistics = `"rows_read":${rows.length},"rows_written":${changes},"query_duration_ms":${durationMs}`;
  return {
    columns: count(encodeColumns(columns)),
    rows: wantsRows ? rows.map((row) => count(`[${row.map(encodeValue).join()}]`)) : [],
    counters: `"affected_row_count":${changes},"last_insert_rowid":"${lastInsertRowid}",${statistics}`,
  };
}

async function describe(stream: Stream, sql: string, memory: Allocation): Promise<string> {
  memory.reserve(RESULT_BYTES);
  const { columns, isReadOnly } = await stream.describe(sql);
  const tokens = tokenize(sql);
  const params = JSON.stringify(parametersOf(sql, tokens).names.map((name) => ({ name })));
  const flags = `"is_explain":${tokens[0]?.word === "explain"},"is_readonly":${isReadOnly}`;
  const text = `{"params":${params},"cols":${encodeColumns(columns)},${flags}}`;
  memory.reserve(text.length);
  return text;
}
