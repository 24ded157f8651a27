import type { IncomingMessage } from "node:http";
import type { Address, Clock, Logger, Timers } from "../../runtime/index.js";
import { AuditLog, type Origin } from "../auth/audit-log.js";
import {
  type AuthenticationPolicy,
  Authenticator,
  type Credentials,
} from "../auth/authentication.js";
import type { Grant } from "../auth/grant.js";
import type { Principal } from "../auth/principal.js";
import { type ClientAddressOf, clientAddresses } from "../http/client-address.js";
import { OriginGuard, type OriginPolicy } from "../http/origin-guard.js";

export interface AccessSettings extends OriginPolicy {
  readonly address: Address;
  readonly nodeId: string;
  readonly trustedProxies?: readonly string[] | undefined;
}

export interface AccessDeps extends AccessSettings {
  readonly authentication: AuthenticationPolicy;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A client that may read. */
export interface Client {
  readonly principal: Principal;
  readonly grant: Grant;
  readonly origin: Origin;
}

/** Applies the node's origin check, authentication and roles on a listener without an admin service. */
export class Access {
  readonly guard: OriginGuard;
  readonly #audit: AuditLog;
  readonly #authenticator: Authenticator;
  readonly #addressOf: ClientAddressOf;
  readonly #protocol: string;
  #hasPassword: boolean;

  constructor(deps: AccessDeps, protocol: "hrana" | "http") {
    this.#protocol = protocol;
    const { authentication, clock, logger, nodeId } = deps;
    const audit = new AuditLog(deps);
    this.#audit = audit;
    this.#authenticator = new Authenticator(authentication, clock, { logger, audit, nodeId });
    this.#addressOf = clientAddresses(deps.trustedProxies ?? []);
    this.#hasPassword = authentication.kind === "password";
    this.guard = new OriginGuard(deps, deps.address.host, this.#authenticator);
  }

  /** Applies with authentication too: Hrana requires no content type that would force a preflight. */
  checkOrigin({ headers }: IncomingMessage): void {
    const rejection = this.guard.check(headers) ?? this.guard.checkOrigin(headers);
    if (rejection !== undefined) throw rejection;
  }

  async signIn(given: Credentials, request: IncomingMessage): Promise<Client> {
    const origin = { protocol: this.#protocol, address: this.#addressOf(request) };
    const credentials = this.#hasPassword && this.#protocol === "hrana" ? toPassword(given) : given;
    const principal = await this.#authenticator.signIn(credentials, origin);
    const client = { principal, origin, grant: this.#authenticator.grantOf(principal) };
    this.authorize(client, "read");
    return client;
  }

  authorize({ principal, origin }: Client, role: "read" | "write"): void {
    this.#authenticator.authorize(principal, role, () => ({ ...origin, action: role }));
  }

  auditExport<T>({ principal, origin }: Client, run: () => Promise<T>): Promise<T> {
    return this.#audit.record(
      { ...origin, event: "export", actor: principal.name, action: "dump", target: "database" },
      run,
    );
  }

  reload(authentication: AuthenticationPolicy): void {
    this.#hasPassword = authentication.kind === "password";
    this.#authenticator.reload(authentication);
  }

  close(): void {
    this.#audit.close();
  }
}

/** libSQL's clients can send only a token, so `user:password` serves as one. */
function toPassword(credentials: Credentials): Credentials {
  if (credentials.kind !== "bearer") return credentials;
  const [user = "", ...rest] = credentials.token.split(":");
  return { kind: "basic", user, password: rest.join(":") };
}
