/**
 * A launch of `run` cannot outlive its node, so its calls are never repeated on another one. A thread
 * that only blocks on them can therefore send them through a pipe, and not through its link thread.
 */

import { ReplicationError } from "../../../replication/errors.ts";
import { toFrame } from "../../format/frames.ts";
import { type Response, toFailure } from "../../remote/protocol.ts";
import { pack, parse, stringify, unpack } from "../../values.ts";
import type { OnRequest } from "../../writer/pipe/pipe-server.ts";
import { unknownOutcome } from "../errors.ts";
import { type DriverCall, NEW_STATE, type StatementOptions } from "../protocol.ts";
import type { PipeClient } from "./pipe-client.ts";

type Message = readonly [needsResponse: boolean, ...DriverCall];

/** In the node's thread. @param call - never rejects */
export function servePipeCalls(call: (...call: DriverCall) => Promise<Response>): OnRequest {
  return (request, respond) => {
    const [needsResponse, method, args] = unpack(request) as Message;
    const response = call(method, args);
    if (!needsResponse) return;
    // A result can exceed the longest string.
    void response.then(stringify).then(respond, (error) => respond(stringify(toFailure(error))));
  };
}

/** @returns false if the node has closed the pipe */
export function tellThrough(pipe: PipeClient, call: DriverCall): boolean {
  return pipe.send(toFrame(pack([false, ...call])));
}

/** @returns undefined if the node has closed the pipe, and the call has not committed */
export function callThrough(pipe: PipeClient, call: DriverCall): Response | undefined {
  if (!pipe.send(toFrame(pack([true, ...call])))) return undefined;
  const line = pipe.receive();
  if (line !== undefined) return parse(line) as Response;
  if (call[0] !== "execute" || !(call[1][3] as StatementOptions).mayCommit) return undefined;
  const cause = new ReplicationError("CLOSED", "`run` has ended this instance, or has stopped");
  return { value: { ...toFailure(unknownOutcome(cause)), state: NEW_STATE } };
}
