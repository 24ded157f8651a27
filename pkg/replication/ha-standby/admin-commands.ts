import type { NodeId, Term } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import type { AdminCommand, AdminResult } from "../mode/mode.js";
import type { CoreRequest, Refusal } from "../mode/tickets.js";
import type { HaEffect, HaInput } from "./core/effects.js";
import type { NodeNames } from "./node-names.js";

export type Done = Extract<HaEffect, { kind: "done" | "read_ready" }>;

/** Admin commands that are forwarded to the primary from any node. */
export const PRIMARY_ACTIONS: ReadonlySet<string> = new Set([
  "switch over",
  "describe",
  "verify",
  "reseed",
  "keep replica",
]);

/** @throws ReplicationError if the action is unknown or an argument is invalid */
export function toCoreRequest(
  { action, args }: AdminCommand,
  names: NodeNames,
): CoreRequest<HaInput> {
  if (action === "promote") {
    const force = flagOf(args, "force");
    return { kind: "promote", force, othersStopped: flagOf(args, "others_stopped") };
  }
  if (action === "switch over") {
    const target = args.target === undefined ? null : names.nodeOf(args.target, "target");
    return { kind: "switchover", target };
  }
  if (action === "read index") return { kind: "read" };
  throw new ReplicationError("CONFLICT", `mode ha_standby does not support "${action}"`);
}

function flagOf(args: AdminCommand["args"], field: string): boolean {
  const value = args[field];
  if (value === undefined || typeof value === "boolean") return value === true;
  throw new ReplicationError("INVALID", `${field} must be true or false`, { field });
}

export function toAdminResult(
  response: Done | Refusal,
  epoch: Term,
  nameOf: (id: NodeId) => NodeId,
): AdminResult {
  if ("refused" in response) return response.refused;
  if (response.kind === "read_ready") return { index: response.index, term: epoch };
  const { index, term, already, successor } = response;
  return {
    index,
    term,
    ...(already && { already }),
    ...(successor !== undefined && { successor: nameOf(successor) }),
  };
}
