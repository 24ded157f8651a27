import type { NodeId, Term } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, AdminResult } from "../mode/mode.ts";
import type { Refusal } from "../mode/tickets.ts";
import type { HaEffect } from "./core/effects.ts";

export type Done = Extract<HaEffect, { kind: "done" | "read_ready" }>;

export function flagOf(args: AdminCommand["args"], field: string): boolean {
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
