import type { JsonValue } from "../../base/index.js";
import { type ErrorData, fromErrorData, ReplicationError, toErrorData } from "../errors.js";
import { toLeaderCallError } from "../no-answer.js";
import { MessageType, type PeerMessage, type PeerPayload } from "../ports/index.js";
import { PayloadFields } from "../wire/index.js";
import type { Order } from "./mode.js";

export type Outcome = JsonValue | ReplicationError;

type Call = (message: PeerMessage) => Promise<PeerMessage>;

/**
 * Runs an admin command on another node. Resolves with the result or the error; never rejects.
 * @param name - the node's display name
 */
export async function orderAt(name: string, order: Order, call: Call): Promise<Outcome> {
  try {
    return await answerTo(order, call);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return new ReplicationError("COMMIT_UNKNOWN", `${name} did not answer: ${reason}`);
  }
}

/** Like `callAdminCommand`, for a leader-only command. An unsent one fails with `NO_LEADER`. */
export async function orderAtLeader(name: string, order: Order, call: Call): Promise<Outcome> {
  try {
    return await answerTo(order, call);
  } catch (error) {
    return toLeaderCallError(name, error);
  }
}

async function answerTo({ action, args }: Order, call: Call): Promise<Outcome> {
  const payload = { action, args } as PeerPayload;
  const answer = await call({ type: MessageType.order, payload });
  const fields = new PayloadFields(answer.payload, "orderResponse");
  const error = fields.value("error");
  if (error === undefined) return fields.json("result");
  return fromErrorData(error as never as ErrorData);
}

/** Decodes and executes an admin command from another node, and encodes the response. */
export async function answerOrder(
  message: PeerMessage,
  carryOut: (order: Order) => Promise<Outcome>,
): Promise<PeerMessage> {
  const fields = new PayloadFields(message.payload, "order");
  const action = fields.text("action", 64);
  const outcome = await carryOut({ action, args: fields.json("args") as Order["args"] });
  const payload: PeerPayload =
    outcome instanceof ReplicationError
      ? (JSON.parse(JSON.stringify({ error: toErrorData(outcome) })) as PeerPayload)
      : { result: outcome };
  return { type: MessageType.orderResponse, payload };
}

/** Converts any failure of an admin command to a `ReplicationError`. */
export function toReplicationError(error: unknown): ReplicationError {
  if (error instanceof ReplicationError) return error;
  const reason = error instanceof Error ? error.message : String(error);
  return new ReplicationError("STORAGE_FAILED", reason);
}
