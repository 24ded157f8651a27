import { messageOf } from "../../base/message-of.ts";
import { type ErrorData, fromErrorData, ReplicationError, toErrorData } from "../errors.ts";
import { toLeaderCallError } from "../mode/leader-call-error.ts";
import type { AdminCommand, AdminResult } from "../mode/mode.ts";
import {
  MessageType,
  type PeerMessage,
  type PeerPayload,
  type RequestHandler,
} from "../ports/index.ts";
import type { RequestsWith } from "../requests.ts";
import { PayloadFields } from "../wire/index.ts";

type Call = (message: PeerMessage) => Promise<PeerMessage>;

/**
 * Runs an admin command on another node. Resolves with the result or the error; never rejects.
 * @param name - the node's display name
 */
export async function callAdminCommand(
  name: string,
  command: AdminCommand,
  call: Call,
): Promise<AdminResult> {
  try {
    return await sendCommand(command, call);
  } catch (error) {
    const reason = messageOf(error);
    return new ReplicationError("COMMIT_UNKNOWN", `${name} did not answer: ${reason}`);
  }
}

/**
 * Runs an admin command on the leader. Resolves with the result or the error, which is `NO_LEADER`
 * if the command could not be sent.
 */
export async function callLeaderCommand(
  name: string,
  command: AdminCommand,
  call: Call,
): Promise<AdminResult> {
  try {
    return await sendCommand(command, call);
  } catch (error) {
    return toLeaderCallError(name, error);
  }
}

/** Rejects if the call fails. The error of the command itself is a result. */
export async function sendCommand(
  { action, args }: AdminCommand,
  call: Call,
): Promise<AdminResult> {
  const payload = { action, args } as PeerPayload;
  const response = await call({ type: MessageType.order, payload });
  const fields = new PayloadFields(response.payload, "orderResponse");
  const error = fields.value("error");
  if (error === undefined) return fields.json("result");
  return fromErrorData(error as never as ErrorData);
}

/** Decodes and executes an admin command from another node, and encodes the response. */
export async function handleAdminCommand(
  message: PeerMessage,
  execute: (command: AdminCommand) => Promise<AdminResult>,
): Promise<PeerMessage> {
  const fields = new PayloadFields(message.payload, "order");
  const action = fields.text("action", 64);
  const outcome = await execute({ action, args: fields.json("args") } as AdminCommand);
  const payload: PeerPayload =
    outcome instanceof ReplicationError
      ? (JSON.parse(JSON.stringify({ error: toErrorData(outcome) })) as PeerPayload)
      : { result: outcome };
  return { type: MessageType.orderResponse, payload };
}

/** Serves a request at the transport, without a node, and passes any other to `next`. */
export function serveAtTransport(
  action: RequestsWith<{ servedBy: "transport" }>,
  handler: (args: AdminCommand["args"]) => Promise<AdminResult>,
  next: RequestHandler,
): RequestHandler {
  return (from, message, cluster) =>
    message.type === MessageType.order && Object(message.payload).action === action
      ? handleAdminCommand(message, ({ args }) => handler(args))
      : next(from, message, cluster);
}

/** Converts any failure of an admin command to a `ReplicationError`. */
export function toReplicationError(error: unknown): ReplicationError {
  if (error instanceof ReplicationError) return error;
  const reason = messageOf(error);
  return new ReplicationError("STORAGE_FAILED", reason);
}
