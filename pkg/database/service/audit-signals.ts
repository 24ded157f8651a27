import { ANONYMOUS, type AuditEntry, type AuditLog, EMBEDDER } from "../../admin/auth/audit-log.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { SignalListener } from "../txn/index.ts";

const CODES = { not_found: "NOT_FOUND", forbidden: "FORBIDDEN" } as const;

/** Records the cancellation and termination of sessions, on any protocol, as admin commands. */
export const auditSignals =
  (audit: AuditLog): SignalListener =>
  ({ target, action, viewer: { origin, user } }, outcome) => {
    const entry: AuditEntry = {
      ...(origin === undefined ? EMBEDDER : { ...origin, actor: user || ANONYMOUS }),
      event: "admin_command",
      action,
      target: String(target),
    };
    if (outcome === "signaled") return audit.succeeded(entry);
    const code = typeof outcome === "string" ? CODES[outcome] : "COMMIT_UNKNOWN";
    audit.failed(entry, new ReplicationError(code, "the signal failed"));
  };
