import type { IncomingMessage } from "node:http";
import type { FastifyRequest } from "fastify";
import type { AuditEntry, Origin } from "../auth/audit-log.ts";
import type { AdminContext } from "./context.ts";
import { principalOf } from "./principal.ts";

export function originOf(context: AdminContext, request: IncomingMessage): Origin {
  return context.access.originOf(request);
}

/** The audit log's entry for an authenticated request. The target defaults to this node. */
export function auditEntry(
  context: AdminContext,
  request: FastifyRequest,
  action: Pick<AuditEntry, "event" | "action" | "detail"> & {
    readonly target?: string | undefined;
  },
): AuditEntry {
  return {
    ...originOf(context, request.raw),
    ...action,
    actor: principalOf(request)?.name ?? "",
    target: action.target ?? context.service.nodeId,
  };
}
