/**
 * RN-11: before an admin command moves the leadership, the member that has received it asks the
 * leader's supervisor to stop its instance. The stop may take longer than any timeout of a command,
 * so the request is repeated until the instance has ended.
 */

import type { JsonObject, JsonValue } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { ADMIN_COMMANDS, type AdminAction } from "../requests.ts";
import { type Member, mayHaveSupervisors } from "./cluster-application.ts";

/** A peer format, like the fields of the request and the response. */
export const MOVE_TOPIC = "supervisor move";
/** How long the supervisor waits for its instance before it responds. */
export const MOVE_POLL_MS = 1_000;
const REQUEST_TIMEOUT_MS = 5_000;

export interface MoveRequest {
  /** The next leader, its region, or the member that leaves the voters. By default, any other voter. */
  readonly target?: JsonValue | undefined;
  readonly region?: JsonValue | undefined;
  readonly leaving?: JsonValue | undefined;
  /** The transfer has failed, so the instance starts again. */
  readonly hasFailed?: boolean;
}

export interface MoveResponse {
  readonly isEnding: boolean;
  readonly refusal?: string | undefined;
}

/** Sends an admin command with `transfer`, after the application has stopped if the command moves it. */
export function withPlannedMove<T>(
  replicator: object,
  action: AdminAction,
  args: JsonObject,
  transfer: () => Promise<T>,
): Promise<T> {
  if (!ADMIN_COMMANDS[action].movesLeader || !mayHaveSupervisors(replicator)) return transfer();
  return stopAndTransfer(replicator, action, args, transfer);
}

async function stopAndTransfer<T>(
  replicator: Member,
  action: AdminAction,
  { target, region, node_id: leaving }: JsonObject,
  transfer: () => Promise<T>,
): Promise<T> {
  const { memberCalls } = replicator;
  const leader = replicator.leaderId();
  if (leader === null) return transfer();
  const move: MoveRequest =
    action === "promote region"
      ? { region: region ?? (await replicator.health()).region }
      : {
          target,
          leaving:
            ADMIN_COMMANDS[action].movesLeader === "if named" ? (leaving ?? null) : undefined,
        };
  // The transfer reports a leader that does not respond. One without this topic is fenced instead.
  const request = async (body: MoveRequest): Promise<MoveResponse> => {
    const [response] =
      leader === replicator.nodeId()
        ? [await memberCalls.callOwn<MoveResponse>(leader, MOVE_TOPIC, body)]
        : await memberCalls.call<MoveResponse>(leader, MOVE_TOPIC, body, REQUEST_TIMEOUT_MS);
    return response !== undefined && "value" in response ? response.value : { isEnding: false };
  };
  try {
    let response = await request(move);
    while (response.isEnding) response = await request(move);
    if (response.refusal === undefined) return await transfer();
    const hint = "correct that, and repeat the command; see nornicctl doctor";
    throw new ReplicationError("CONFLICT", `${leader} stays leader: ${response.refusal}`, { hint });
  } catch (error) {
    await request({ hasFailed: true }).catch(() => {});
    throw error;
  }
}
