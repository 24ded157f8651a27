/** How the leader learns a member's region, and whether its settings allow it to vote. */

import type { JsonValue, NodeId } from "../../../base/index.ts";
import { callAdminCommand } from "../../admin/admin-rpc.ts";
import { ReplicationError } from "../../errors.ts";
import type { AdminCommand, SettleAdminCommand } from "../../mode/mode.ts";
import type { PeerConnection } from "../../ports/index.ts";
import {
  allMembers,
  isSamePlacement,
  type Membership,
  type Placement,
  placementOf,
} from "../core/membership.ts";

export interface MemberSettings {
  readonly region?: string | undefined;
  readonly learner?: boolean | undefined;
}

export function encodeMemberSettings({ region, learner }: MemberSettings): AdminCommand["args"] {
  return { learner: learner === true, ...(region !== undefined && { region }) };
}

export function toPlacement({ region, learner }: MemberSettings | AdminCommand["args"]): Placement {
  return placementOf({ region, learnerOnly: learner });
}

/** @returns undefined if the node does not respond */
export async function requestMemberSettings(
  connection: PeerConnection,
  timeoutMs: number,
): Promise<MemberSettings | undefined> {
  const command = { action: "member settings", args: {} } as const;
  const response = await callAdminCommand(connection.address, command, (message) =>
    connection.call(message, { timeoutMs }),
  );
  if (response instanceof ReplicationError) return undefined;
  const fields: Record<string, JsonValue> = Object(response);
  return { region: toPlacement(fields).region, learner: fields.learner === true };
}

export interface PlacementAnnouncerDeps {
  readonly self: NodeId;
  readonly settings: MemberSettings;
  membership(): Membership;
  /** Sends an admin command to the leader. */
  sendCommand(command: AdminCommand, settle: SettleAdminCommand): void;
}

const RETRY_MS = 500;

/** RA-60: sends this node's settings to the leader while the membership records other ones. */
export class PlacementAnnouncer {
  readonly #deps: PlacementAnnouncerDeps;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(deps: PlacementAnnouncerDeps) {
    this.#deps = deps;
  }

  /** Call only while a leader is known. */
  tick(nowMs: number): void {
    if (nowMs < this.#nextMs) return;
    const { self, settings, membership, sendCommand } = this.#deps;
    this.#nextMs = Number.POSITIVE_INFINITY;
    const recorded = allMembers(membership()).find(({ id }) => id === self);
    if (recorded === undefined || isSamePlacement(recorded, toPlacement(settings))) return;
    const args = { node_id: self, ...encodeMemberSettings(settings) };
    sendCommand({ action: "place member", args }, () => {
      this.#nextMs = nowMs + RETRY_MS;
    });
  }

  /** Makes the next tick compare the settings again. */
  onMembershipChange(): void {
    this.#nextMs = Number.NEGATIVE_INFINITY;
  }
}
