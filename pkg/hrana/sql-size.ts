/** Estimates the memory that the SQL of a request takes while it is tokenized and compiled. */

import { SQLITE_LIMITS } from "../sqlite/limits.ts";
import { type BulkData, countLiterals } from "../sqlite/sql/literal-lists.ts";
import { PARAMETERS_MAX } from "../sqlite/sql/parameters.ts";
import { scanStatements, scanTokens, type Token } from "../sqlite/sql/tokens.ts";
import { textsOf } from "./request-ids.ts";
import type { StreamRequest } from "./requests.ts";

/** A token in the listener, which keeps those of a whole batch. */
const TOKEN_BYTES = 90;
/** Its further copies and its node in SQLite's syntax tree, while its statement runs. */
const RUNNING_TOKEN_BYTES = 230;
/** SQLite compiles the rows of `VALUES` one by one, but builds a tree of any other list. */
const LITERAL_BYTES = { rows: 80, values: 200 };
/** `?N` creates N parameters. */
const PARAMETER_BYTES = 16;
/** A batch is logged with a copy of a stored text for each use. */
const TEXT_COPIES = 4;
/** Requests with less SQL are not measured. */
const MEASURED_CHARS_MIN = 1_024;

interface TextSize {
  tokenBytes: number;
  runningBytes: number;
  parameterBytes: number;
}

const totalOf = (size: TextSize): number =>
  size.tokenBytes + size.runningBytes + size.parameterBytes;

/** @param bytesMax - the estimate ends as soon as it exceeds this */
export function sqlBytes(requests: readonly StreamRequest[], bytesMax: number): number {
  let chars = 0;
  for (const request of requests) for (const sql of sqlOf(request)) chars += sql.length;
  if (chars < MEASURED_CHARS_MIN) return 0;
  const copies = TEXT_COPIES * chars;
  let largest = 0;
  for (const request of requests) {
    if (copies + largest > bytesMax) break;
    largest = Math.max(largest, requestBytes(request, bytesMax));
  }
  return copies + largest;
}

function sqlOf(request: StreamRequest): string[] {
  return (request.type === "describe" ? [request.sql] : textsOf(request)).map(String);
}

function requestBytes(request: StreamRequest, bytesMax: number): number {
  const shared = new Map<string, TextSize>();
  let held = 0;
  let running = 0;
  for (const sql of sqlOf(request)) {
    if (held + running > bytesMax) break;
    const known = shared.get(sql);
    const size = known ?? measure(sql, request.type === "sequence", bytesMax);
    held += size.parameterBytes + (known ? 0 : size.tokenBytes);
    // A text that no cache holds is compiled for each use, and only a garbage collection frees it.
    if (sql.length > SQLITE_LIMITS.cachedSqlCharsMax) held += size.runningBytes;
    else {
      running = Math.max(running, size.runningBytes);
      shared.set(sql, size);
    }
  }
  return held + running;
}

/** A script runs one statement at a time, so it has the size of its largest one. */
function measure(sql: string, isScript: boolean, bytesMax: number): TextSize {
  const empty = (): TextSize => ({ tokenBytes: 0, runningBytes: 0, parameterBytes: 0 });
  let size = empty();
  let largest = size;
  const onOmitted = (data: BulkData): void => {
    size.runningBytes += countLiterals(sql, data) * LITERAL_BYTES[data.kind];
  };
  function* counted(): Generator<Token, void> {
    for (const token of scanTokens(sql, onOmitted)) {
      size.tokenBytes += TOKEN_BYTES;
      size.runningBytes += RUNNING_TOKEN_BYTES;
      if (sql[token.start - 1] === "?") {
        const number = Math.min(Number.parseInt(token.word, 10) || 0, PARAMETERS_MAX);
        size.parameterBytes = Math.max(size.parameterBytes, number * PARAMETER_BYTES);
      }
      if (totalOf(size) > totalOf(largest)) largest = size;
      if (totalOf(size) > bytesMax) return;
      yield token;
    }
  }
  if (isScript) for (const _statement of scanStatements(counted())) size = empty();
  else for (const _token of counted());
  return largest;
}
