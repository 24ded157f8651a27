import { type AuditEntry, type AuditLog, EMBEDDER } from "../../../admin/auth/audit-log.ts";
import type { Principal } from "../../../admin/auth/principal.ts";
import type { Receipt } from "../../../replication/index.ts";
import type { UserRequest } from "./user-request.ts";
import {
  UserTransaction,
  type UserTransactionDeps,
  type UserTransactionOptions,
} from "./user-transaction.ts";

/** Records rejected requests in the audit log at once, and the others with the outcome of the commit. */
export class AuditedUserTransaction extends UserTransaction {
  readonly #audit: AuditLog;
  readonly #client: Pick<AuditEntry, "event" | "actor" | "protocol" | "address">;
  readonly #entries: AuditEntry[] = [];

  constructor(
    deps: UserTransactionDeps & { readonly audit: AuditLog },
    actor: Principal | undefined,
    options: UserTransactionOptions,
  ) {
    super(deps, actor, options);
    const { protocol = EMBEDDER.protocol, address } = options.origin ?? {};
    this.#audit = deps.audit;
    this.#client = {
      event: "user_command",
      actor: actor?.name ?? EMBEDDER.actor,
      protocol,
      address,
    };
  }

  override async add(request: UserRequest): Promise<number> {
    const entry = { ...this.#client, action: actionOf(request) };
    const targets = targetsOf(request, entry.actor);
    try {
      const updates = await super.add(request);
      const detail = detailOf(request);
      if (updates > 0 && (detail !== undefined || request.kind !== "alter"))
        for (const target of targets) this.#entries.push({ ...entry, target, detail });
      return updates;
    } catch (error) {
      // The other fields have not been validated, and may hold a misplaced password.
      this.#audit.failed({ ...entry, target: targets.join() }, error);
      throw error;
    }
  }

  override async commit(): Promise<Receipt | undefined> {
    const entries = this.#entries.splice(0);
    try {
      const receipt = await super.commit();
      for (const entry of entries) this.#audit.succeeded(entry);
      return receipt;
    } catch (error) {
      for (const entry of entries) this.#audit.failed(entry, error);
      throw error;
    }
  }
}

function actionOf(request: UserRequest): string {
  if (request.kind === "change-password") return "alter";
  const isReplacing = request.kind === "create" && request.onConflict === "replace";
  return isReplacing ? "create or replace" : request.kind;
}

function targetsOf(request: UserRequest, actor: string): readonly string[] {
  if (request.kind === "change-password") return [actor];
  return "names" in request ? request.names : [request.name];
}

function detailOf(request: UserRequest): string | undefined {
  if (request.kind === "rename") return `to: ${request.to}`;
  if (request.kind === "drop") return undefined;
  const {
    password,
    roles,
    suspended,
    changeRequired,
  }: Omit<AlterRequest, "kind" | "name" | "ifExists"> = request;
  const changes = [
    password !== undefined && "password set",
    roles !== undefined && `roles: ${roles.join(" ") || "none"}`,
    suspended !== undefined && (suspended ? "suspended" : "active"),
    changeRequired !== undefined && (changeRequired ? "change required" : "change not required"),
  ];
  return changes.filter(Boolean).join(", ") || undefined;
}

type AlterRequest = Extract<UserRequest, { readonly kind: "alter" }>;
