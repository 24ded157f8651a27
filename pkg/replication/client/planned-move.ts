/**
 * RN-11: before an admin command moves the leadership, the member that has received it asks the
 * leader's supervisor to stop its instance. The stop may take longer than any timeout of a command,
 * so the request is repeated until the instance has ended.
 */

import type { JsonObject, JsonValue } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { ADMIN_COMMANDS, type AdminAction } from "../requests.ts";
import {
  type Member,
  mayHaveSupervisors,
  REPORT_TIMEOUT_MS,
  SUPERVISOR_TOPIC,
  type SupervisorResponse,
  summarize,
  toMemberApplication,
} from "./cluster-application.ts";
import type { MemberResponse } from "./member-calls.ts";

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
  const ask = async <R>(topic: string, body: object, timeoutMs: number) => {
    if (leader === replicator.nodeId()) return memberCalls.callOwn<R>(leader, topic, body);
    return (await memberCalls.call<R>(leader, topic, body, timeoutMs)).at(0);
  };
  const cause = causeOf(await ask<SupervisorResponse>(SUPERVISOR_TOPIC, {}, REPORT_TIMEOUT_MS));
  // The transfer reports a leader that does not respond. One without this topic is fenced instead.
  const request = async (body: MoveRequest): Promise<MoveResponse> => {
    const response = await ask<MoveResponse>(MOVE_TOPIC, body, REQUEST_TIMEOUT_MS);
    return response !== undefined && "value" in response ? response.value : { isEnding: false };
  };
  try {
    let response = await request(move);
    while (response.isEnding) response = await request(move);
    if (response.refusal === undefined) {
      const result = await transfer();
      // Like the rest of the history, this is best effort.
      if (cause !== undefined && move.leaving === undefined)
        replicator.order("record move", { cause }).catch(() => {});
      return result;
    }
    const hint = "correct that, and repeat the command; see nornicctl doctor";
    throw new ReplicationError("CONFLICT", `${leader} stays leader: ${response.refusal}`, { hint });
  } catch (error) {
    await request({ hasFailed: true }).catch(() => {});
    throw error;
  }
}

/** The failure of the leader's application, which the history otherwise shows as a planned handover. */
function causeOf(response: MemberResponse<SupervisorResponse> | undefined): string | undefined {
  const leader = response && toMemberApplication(response);
  if (leader?.state !== "no_command" && leader?.state !== "failed" && !leader?.report?.failures)
    return undefined;
  const { isServing, summary } = summarize([leader], leader.id);
  return isServing ? undefined : `the application ${summary}`;
}
