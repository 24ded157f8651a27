import type { IncomingMessage } from "node:http";
import type { Awaitable } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Address, Clock, Logger, Timers } from "../../runtime/index.ts";
import { AuditLog, type Origin } from "../auth/audit-log.ts";
import {
  type AuthenticationPolicy,
  Authenticator,
  type Credentials,
} from "../auth/authentication.ts";
import type { Grant } from "../auth/grant.ts";
import type { Principal } from "../auth/principal.ts";
import { type ClientAddressOf, clientAddresses } from "../http/client-address.ts";
import { OriginGuard, type OriginPolicy } from "../http/origin-guard.ts";
import { peerOf } from "./peer.ts";

const NO_CREDENTIALS: Credentials = { kind: "none" };

export interface AccessSettings extends OriginPolicy {
  readonly address: Address;
  readonly trustedProxies?: readonly string[] | undefined;
}

export interface AccessDeps extends AccessSettings {
  readonly authentication: AuthenticationPolicy;
  readonly nodeId: string;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A node's admin service has these already, and shares them with Bolt and SQL. */
interface SharedAccessDeps extends AccessSettings {
  readonly service: { readonly audit: AuditLog; readonly authenticator: Authenticator };
}

/** A client that may read. */
export interface Client {
  readonly principal: Principal;
  readonly grant: Grant;
  readonly origin: Origin;
}

/** Applies the node's origin check, authentication and roles on an HTTP listener. */
export class Access {
  readonly guard: OriginGuard;
  readonly authenticator: Authenticator;
  readonly #audit: AuditLog;
  readonly #addressOf: ClientAddressOf;
  readonly #protocol: string;

  constructor(deps: AccessDeps | SharedAccessDeps, protocol: "hrana" | "http") {
    this.#protocol = protocol;
    if ("service" in deps) {
      this.#audit = deps.service.audit;
      this.authenticator = deps.service.authenticator;
    } else {
      const { authentication, clock, logger, nodeId } = deps;
      const audit = new AuditLog(deps);
      this.#audit = audit;
      this.authenticator = new Authenticator(authentication, clock, { logger, audit, nodeId });
    }
    this.#addressOf = clientAddresses(deps.trustedProxies ?? []);
    this.guard = new OriginGuard(deps, deps.address.host, this.authenticator);
  }

  /** For Hrana and WebSockets, which no preflight protects. It applies with authentication too. */
  checkOrigin({ headers }: IncomingMessage): void {
    const rejection = this.guard.check(headers) ?? this.guard.checkOrigin(headers);
    if (rejection !== undefined) throw rejection;
  }

  originOf(request: IncomingMessage): Origin {
    return { protocol: this.#protocol, address: this.#addressOf(request) };
  }

  /** @throws ReplicationError `UNAUTHENTICATED` or `OVERLOADED`, also as a rejection */
  authenticate(
    request: IncomingMessage,
    given: Credentials = this.#credentialsOf(request),
  ): Awaitable<Principal> {
    const peer = peerOf(request.socket);
    if (given.kind === "none") return this.authenticator.authenticate(given, "", peer);
    const isPassword = this.#protocol === "hrana" && this.authenticator.policy.kind === "password";
    const credentials = isPassword ? toPassword(given) : given;
    return this.authenticator.signIn(credentials, this.originOf(request), peer);
  }

  /** @param given - replaces the request's `Authorization` header */
  async signIn(request: IncomingMessage, given?: Credentials): Promise<Client> {
    const origin = this.originOf(request);
    const principal = await this.authenticate(request, given);
    const client = { principal, origin, grant: this.authenticator.grantOf(principal) };
    this.authorize(client, "read");
    return client;
  }

  authorize({ principal, origin }: Client, role: "read" | "write"): void {
    this.authenticator.authorize(principal, role, () => ({ ...origin, action: role }));
  }

  auditExport<T>({ principal, origin }: Client, run: () => Promise<T>): Promise<T> {
    return this.#audit.record(
      { ...origin, event: "export", actor: principal.name, action: "dump", target: "database" },
      run,
    );
  }

  close(): void {
    this.#audit.close();
  }

  #credentialsOf({ headers: { authorization } }: IncomingMessage): Credentials {
    if (this.#protocol === "http") return toCredentials(authorization, this.authenticator.required);
    // The token of a libSQL client may be `user:password`, and so may contain spaces.
    const token = /^bearer (.+)/i.exec(authorization ?? "")?.[1];
    return token === undefined ? toCredentials(authorization, false) : { kind: "bearer", token };
  }
}

/** @throws ReplicationError `UNAUTHENTICATED` for an unknown scheme, if `isStrict` */
function toCredentials(header: string | undefined, isStrict: boolean): Credentials {
  if (header === undefined) return NO_CREDENTIALS;
  const [scheme = "", value = ""] = header.split(" ", 2);
  if (/^bearer$/i.test(scheme)) return { kind: "bearer", token: value };
  if (/^basic$/i.test(scheme)) {
    const plain = Buffer.from(value, "base64").toString("utf8");
    const colon = plain.indexOf(":");
    if (colon >= 0) {
      return { kind: "basic", user: plain.slice(0, colon), password: plain.slice(colon + 1) };
    }
  }
  if (!isStrict) return NO_CREDENTIALS;
  throw new ReplicationError(
    "UNAUTHENTICATED",
    "Authorization: the scheme must be Basic or Bearer",
    { reason: "auth_scheme" },
  );
}

/** libSQL's clients can send only a token, so `user:password` serves as one. */
function toPassword(credentials: Credentials): Credentials {
  if (credentials.kind !== "bearer") return credentials;
  const [user = "", ...rest] = credentials.token.split(":");
  return { kind: "basic", user, password: rest.join(":") };
}
