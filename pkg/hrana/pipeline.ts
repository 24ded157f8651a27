/** Runs one HTTP request on its stream, on the node that has the stream. */

import { admitSql, endsTurn, nextTurn } from "./admission.ts";
import { type Batons, closeStream, type HttpStream } from "./batons.ts";
import { discardedStateError, discardedStateOf } from "./discarded-state.ts";
import type { Allocation } from "./memory.ts";
import { type Call, partOf, RequestIds } from "./request-ids.ts";
import type { StreamRequest } from "./requests.ts";
import { asList, decodeBatch, decodeRequest, type Fields } from "./requests.ts";
import { encodeError, pragmaNotRecorded } from "./responses.ts";
import { isStatementAndClose, type Resumption, responseHeader } from "./resumption.ts";
import type { Stream } from "./stream.ts";
import { openCursor, respond } from "./stream-requests.ts";

const CLOSED = '{"type":"close"}';
const success = (response: string): string => `{"type":"ok","response":${response}}`;

export interface HttpCall {
  /** The last segment of the path. */
  readonly endpoint: string;
  readonly bytes: Buffer;
  readonly body: Fields;
  readonly resumption: Resumption;
  /** Equal in a repetition of the request. */
  readonly key: string | undefined;
  /** The key is that of a baton, and not the client's own. */
  readonly isBatonKey: boolean;
  readonly memory: Allocation;
}

/** @returns the body of the response. The stream then has a new baton, or is closed. */
export async function runHttpCall(
  batons: Batons,
  held: HttpStream,
  given: HttpCall,
): Promise<string> {
  const { endpoint, body, resumption, memory } = given;
  const { stream, storedSql } = held;
  const lookup = storedSql.lookupFor(memory);
  const header = (isKeptOpen = false): string =>
    responseHeader(resumption, batons.issue(held), isKeptOpen);
  try {
    if (endpoint === "pipeline") {
      const { results, isKeptOpen } = await runPipeline(held, given);
      return `{${header(isKeptOpen)},"results":[${results.join()}]}`;
    }
    if (endpoint === "cursor") {
      const steps = decodeBatch(body.batch, lookup);
      const entries = await runCall(stream, given, [{ type: "batch", steps }], (call) =>
        openCursor(stream, steps, call),
      );
      return [`{${header()}}`, ...entries, ""].join("\n");
    }
    const request = decodeRequest({ ...body, type: endpoint }, lookup);
    return await runCall(stream, given, [request], (call) =>
      respondOnce(stream, request, call),
    ).finally(() => stream.close());
  } catch (error) {
    closeStream(held);
    throw error;
  }
}

function runCall<T>(
  { client, context }: Stream,
  { key, isBatonKey, bytes, memory }: HttpCall,
  requests: readonly StreamRequest[],
  run: (call: Call) => Promise<T>,
): Promise<T> {
  const ids = key
    ? new RequestIds(client.principal.name, key, bytes, requests, isBatonKey)
    : undefined;
  return admitSql(context, requests, () => run({ memory, ids }));
}

interface PipelineResults {
  readonly results: readonly string[];
  readonly isKeptOpen: boolean;
}

function runPipeline({ stream, storedSql }: HttpStream, given: HttpCall): Promise<PipelineResults> {
  const lookup = storedSql.lookupFor(given.memory);
  const fields = asList(given.body.requests, "requests");
  // Everything is decoded first, so that an HTTP error means that no statement has run.
  const requests = fields.map((one) =>
    one.type === "close" ? CLOSED : (storedSql.handle(one) ?? decodeRequest(one, lookup)),
  );
  const unanswered = requests.filter((one) => typeof one !== "string");
  return runCall(stream, given, unanswered, (call) => runRequests(stream, fields, requests, call));
}

/** @param requests - the decoded `fields`; a string is the response to one that needs no SQL */
async function runRequests(
  stream: Stream,
  fields: readonly Fields[],
  requests: readonly (StreamRequest | string)[],
  call: Call,
): Promise<PipelineResults> {
  const wasInTransaction = !stream.isAutocommit;
  const failure = (thrown: unknown): string => {
    const error = encodeError(thrown);
    call.memory.add(error.length);
    return `{"type":"error","error":${error}}`;
  };
  const refusal = refusalOf(stream, fields, requests);
  const run = (request: StreamRequest, at: number): Promise<string> =>
    refusal && request.type !== "get_autocommit"
      ? Promise.reject(refusal)
      : respond(stream, request, partOf(call, at));
  const results: string[] = [];
  let isKeptOpen = false;
  for (const [at, request] of requests.entries()) {
    if (endsTurn(at)) await nextTurn(stream.context);
    if (request === CLOSED) {
      isKeptOpen = isStatementAndClose(fields) && outlivesClose(stream, wasInTransaction);
      // Clients ignore the result of `close`, so the request before it reports the failure.
      await (isKeptOpen ? stream.foreignKeys.keepOpen() : stream.close()).catch(
        (error: unknown) => {
          if (at > 0) results[at - 1] = failure(pragmaNotRecorded(error));
        },
      );
    }
    results.push(
      typeof request === "string"
        ? success(request)
        : await run(request, at).then(success, failure),
    );
  }
  return { results, isKeptOpen };
}

/** The error for a pipeline whose only effect its own `close` discards. */
function refusalOf(
  stream: Stream,
  fields: readonly Fields[],
  requests: readonly (StreamRequest | string)[],
): Error | undefined {
  const end = requests.indexOf(CLOSED);
  if (end < 0 || !stream.isAutocommit) return undefined;
  const state = discardedStateOf(requests.slice(0, end).filter((one) => typeof one !== "string"));
  if (state === undefined) return undefined;
  const isKept =
    isStatementAndClose(fields) && (state.kind === "savepoint" || stream.foreignKeys.areOff);
  return isKept ? undefined : discardedStateError(state);
}

/** Runs a request of Hrana 1, whose stream ends with it. */
async function respondOnce(stream: Stream, request: StreamRequest, call: Call): Promise<string> {
  const state = discardedStateOf([request]);
  if (state !== undefined) throw discardedStateError(state);
  return respond(stream, request, call);
}

function outlivesClose(stream: Stream, wasInTransaction: boolean): boolean {
  if (stream.isClosed) return false;
  const { transaction } = stream.save();
  return (
    stream.foreignKeys.areOff ||
    (transaction !== undefined && (wasInTransaction || transaction.savepoint !== undefined))
  );
}
