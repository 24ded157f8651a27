import { ReplicationError } from "../../replication/errors.ts";
import type { Cancel, Logger, Timers } from "../../runtime/index.ts";

const LIMITS = {
  windowMs: 60_000,
  /** Failures logged per window for one event, address and actor. */
  linesPerClientMax: 10,
  /** Clients whose failures are logged per window for one event. */
  clientsMax: 100,
  fieldCharsMax: 256,
} as const;

const MESSAGES = {
  sign_in_failed: "A client failed to sign in",
  access_denied: "A client lacks the role for its request",
  user_command: "A client ran a command on a user",
  admin_command: "A client ran an admin command",
  snapshot_download: "A client requested a snapshot",
  export: "A client requested an export",
} as const;

type AuditEvent = keyof typeof MESSAGES;

/** The actor of a client without credentials. */
export const ANONYMOUS = "everybody";
/** The program that embeds the node. */
export const EMBEDDER = { actor: "application", protocol: "library" } as const;

/** Where a request came from. The embedding program has no address. */
export interface Origin {
  readonly protocol: string;
  readonly address?: string | undefined;
}

/** An auditable action. No field may hold a password, a token or the text of a statement. */
export interface AuditEntry extends Origin {
  readonly event: AuditEvent;
  readonly actor: string;
  readonly action: string;
  readonly target: string;
  readonly detail?: string | undefined;
}

interface Failures {
  /** Undefined for the clients beyond `clientsMax`, which are counted together. */
  readonly client: Pick<AuditEntry, "actor" | "address"> | undefined;
  count: number;
}

/**
 * Writes security events to the node's log. Only failures are rate limited, separately for each event
 * and client, so that a flood cannot hide other events. Those that are omitted are counted.
 */
export class AuditLog {
  readonly #logger: Logger;
  readonly #timers: Timers;
  readonly #failures = new Map<AuditEvent, Map<string, Failures>>();
  #cancelWindow: Cancel | undefined;
  #isClosed = false;

  constructor(deps: { readonly logger: Logger; readonly timers: Timers }) {
    this.#logger = deps.logger;
    this.#timers = deps.timers;
  }

  succeeded(entry: AuditEntry): void {
    this.#write(entry, "ok");
  }

  failed(entry: AuditEntry, error: unknown): void {
    const known = error instanceof ReplicationError ? error : undefined;
    // An action that may have taken effect is never omitted.
    if (known !== undefined && known.outcome !== "not_applied") this.#write(entry, "unknown");
    else if (this.#admit(entry)) this.#write(entry, known?.code ?? "INTERNAL");
  }

  /** Runs an action, and records its outcome. */
  async record<T>(entry: AuditEntry, action: () => Promise<T>): Promise<T> {
    try {
      const result = await action();
      this.succeeded(entry);
      return result;
    } catch (error) {
      this.failed(entry, error);
      throw error;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#endWindow();
  }

  #write(entry: AuditEntry, outcome: string): void {
    const { event, protocol, address, actor, action, target, detail } = entry;
    this.#logger.log("info", event, MESSAGES[event], {
      audit: true,
      actor,
      protocol,
      address,
      action,
      target: target.slice(0, LIMITS.fieldCharsMax),
      detail: detail?.slice(0, LIMITS.fieldCharsMax),
      outcome,
    });
  }

  #admit({ event, actor, address }: AuditEntry): boolean {
    if (!this.#isClosed)
      this.#cancelWindow ??= this.#timers.after(LIMITS.windowMs, () => this.#endWindow());
    const clients = this.#failures.get(event) ?? new Map<string, Failures>();
    this.#failures.set(event, clients);
    const own = `${address} ${actor}`;
    const isTracked = clients.has(own) || clients.size < LIMITS.clientsMax;
    const key = isTracked ? own : "";
    const failures = clients.get(key) ?? {
      client: isTracked ? { actor, address } : undefined,
      count: 0,
    };
    clients.set(key, failures);
    failures.count += 1;
    return omitted(failures) <= 0;
  }

  #endWindow(): void {
    this.#cancelWindow?.();
    this.#cancelWindow = undefined;
    for (const [event, clients] of this.#failures) {
      for (const failures of clients.values()) {
        const count = omitted(failures);
        if (count <= 0) continue;
        const fields = { audit: true, ...failures.client, omitted: event, count };
        this.#logger.log("info", "audit_suppressed", "Repeated failures were not logged", fields);
      }
    }
    this.#failures.clear();
  }
}

const omitted = ({ client, count }: Failures): number =>
  client === undefined ? count : count - LIMITS.linesPerClientMax;
