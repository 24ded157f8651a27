import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { type Awaitable, andThen, invariant } from "../../base/index.ts";
import { hasPlaceholder } from "../../config/placeholders.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { type Clock, type Logger, silentLogger } from "../../runtime/index.ts";
import { invalid } from "../invalid-field.ts";
import { ANONYMOUS, type AuditEntry, type AuditLog, type Origin } from "./audit-log.ts";
import { Grant } from "./grant.ts";
import {
  accessError,
  includesRole,
  type Peer,
  type Principal,
  ROLES,
  type Role,
} from "./principal.ts";
import {
  provenKeys,
  recoverStoredKey,
  type ScramChallenge,
  type ScramKeys,
  type ScramSalts,
  serverSignature,
} from "./scram.ts";
import { SignInThrottle } from "./sign-in-throttle.ts";
import { StoredUsers, type UserSource } from "./stored-users.ts";
import { UncheckedNames } from "./unchecked-names.ts";

/**
 * The credentials that a client presented, in any protocol. If the server is configured with a file
 * of access tokens, a password may also be a token.
 */
export type Credentials =
  | { readonly kind: "none" }
  | { readonly kind: "basic"; readonly user: string; readonly password: string }
  | { readonly kind: "bearer"; readonly token: string };

/** Holds only the SHA-256 of a secret, and redacts it in logs, JSON and `inspect`. */
export class SecretDigest {
  readonly #sha256: Buffer;

  private constructor(sha256: Buffer) {
    this.#sha256 = sha256;
  }

  static of(secret: string): SecretDigest {
    return new SecretDigest(sha256(secret));
  }

  static ofHex(hex: string): SecretDigest {
    const bytes = Buffer.from(hex, "hex");
    invariant(bytes.length === 32, "a SHA-256 has 32 bytes");
    return new SecretDigest(bytes);
  }

  /** Compares in constant time. */
  matches(secretSha256: Buffer): boolean {
    return timingSafeEqual(this.#sha256, secretSha256);
  }

  equals(other: SecretDigest): boolean {
    return other.matches(this.#sha256);
  }

  keyedHash(text: string): string {
    return createHmac("sha256", this.#sha256).update(text).digest("hex");
  }

  toJSON(): string {
    return "[redacted]";
  }

  toString(): string {
    return "[redacted]";
  }
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text, "utf8").digest();
}

export type AuthenticationPolicy =
  /** Every client without credentials is an administrator. */
  | { readonly kind: "none" }
  /** Only the node's system user and root are, and only while no stored user is an administrator. */
  | { readonly kind: "owner" }
  | {
      readonly kind: "password";
      readonly user: string;
      readonly password: SecretDigest;
      readonly scram?: Scram | undefined;
    }
  | {
      readonly kind: "tokens";
      readonly tokens: readonly TokenEntry[];
      readonly scram?: Scram | undefined;
    };

export interface Scram {
  readonly salts: ScramSalts;
  /** The SCRAM verifiers, by user or token name. Several tokens may share a name. */
  readonly keys: ReadonlyMap<string, readonly ScramEntry[]>;
}

type Challenge = ScramChallenge | "password" | "none";

type ScramEntry = ScramKeys & Pick<TokenEntry, "role" | "token">;

export interface TokenEntry {
  readonly name: string;
  readonly role: Role;
  readonly token: SecretDigest;
}

const TOKENS_MAX = 1000;
const TOKEN_CHARS_MIN = 16;
/** Straight or typographic quotes around a value, as spreadsheets and word processors add them. */
const QUOTED = /^["'\u2018-\u201f\u00ab].*["'\u2018-\u201f\u00bb]$/;

/**
 * Parses `none` or `user:password`.
 * @throws ReplicationError `INVALID`; the message never contains the input
 */
export function parsePasswordPolicy(text: string, salts?: ScramSalts): AuthenticationPolicy {
  if (text === "none") return { kind: "none" };
  const colon = text.indexOf(":");
  if (colon < 1 || colon === text.length - 1) {
    throw invalid("authentication", "neither `none` nor `user:password`");
  }
  const [user, password] = [text.slice(0, colon), text.slice(colon + 1)];
  const token = SecretDigest.of(password);
  const keysOf = (known: ScramSalts) =>
    known.keysOf(user, password).map((keys) => ({ ...keys, role: "admin", token }) as const);
  const scram = salts && { salts, keys: new Map([[user, keysOf(salts)]]) };
  return { kind: "password", user, password: token, scram };
}

/**
 * Parses a tokens file: one `ROLE NAME TOKEN` per line. `#` starts a comment, and `sha256:HEX`
 * gives a token by its hash.
 * @throws ReplicationError `INVALID`, naming the line but never the token
 */
export function parseTokens(text: string, salts?: ScramSalts): AuthenticationPolicy {
  const lines = parseTokenLines(text);
  const error = lines.find((line) => line instanceof ReplicationError);
  if (error !== undefined) throw error;
  const tokens = lines.filter(isToken);
  if (tokens.length === 0 || tokens.length > TOKENS_MAX) {
    throw new ReplicationError("INVALID", `tokens file: must contain 1 to ${TOKENS_MAX} tokens`, {
      field: "tokens",
    });
  }
  return {
    kind: "tokens",
    tokens: tokens.map(({ name, role, token }) => ({ name, role, token })),
    scram: salts && { salts, keys: keysOfTokens(tokens, salts) },
  };
}

type ParsedToken = TokenEntry & { readonly text?: string | undefined };
type TokenLine = ParsedToken | ReplicationError;

const isToken = (line: TokenLine): line is ParsedToken => !(line instanceof ReplicationError);

function parseTokenLines(text: string): readonly TokenLine[] {
  return text.split(/\r?\n/).flatMap((line, at) => {
    const words = line.replace(/(^|\s)#.*$/, "").trim();
    return words === "" ? [] : parseTokenLine(words.split(/\s+/), at + 1);
  });
}

/**
 * Removes the tokens whose lines an invalid tokens file no longer has. A token that has lost one of
 * several lines is removed too, because another line could give it a higher role.
 */
export function retainTokens(policy: AuthenticationPolicy, text: string): AuthenticationPolicy {
  if (policy.kind !== "tokens") return policy;
  const lines = parseTokenLines(text).filter(isToken);
  const lost = policy.tokens.filter(
    ({ name, role, token }) =>
      !lines.some((line) => line.name === name && line.role === role && line.token.equals(token)),
  );
  const isKept = ({ token }: Pick<TokenEntry, "token">) =>
    !lost.some((entry) => entry.token.equals(token));
  // The verifiers may stay, because `isValid` checks each proof against the tokens.
  return { ...policy, tokens: policy.tokens.filter(isKept) };
}

/**
 * Derives the SCRAM verifiers for each token name. A name whose token is stored only as a hash gets
 * no verifier, so its clients use cleartext authentication.
 */
function keysOfTokens(tokens: readonly ParsedToken[], salts: ScramSalts): Scram["keys"] {
  const keys = new Map<string, readonly ScramEntry[]>();
  for (const { name, text, role, token } of tokens) {
    if (text === undefined) continue;
    const entries = salts.keysOf(name, text).map((one) => ({ ...one, role, token }));
    keys.set(name, [...(keys.get(name) ?? []), ...entries]);
  }
  for (const { name, text } of tokens) if (text === undefined) keys.set(name, []);
  return keys;
}

function parseTokenLine(words: readonly string[], line: number): TokenLine {
  const [role, name, token, ...rest] = words;
  const invalidLine = (what: string) =>
    new ReplicationError("INVALID", `tokens file, line ${line}: ${what}`, {
      field: "tokens",
      hint: "write: ROLE NAME TOKEN, with ROLE one of monitor, read, write, admin, backup",
    });
  if (!ROLES.includes(role as Role))
    return invalidLine("the role is not monitor, read, write, admin or backup");
  if (name === undefined || token === undefined || rest.length > 0)
    return invalidLine("expected three fields");
  if (QUOTED.test(name) || QUOTED.test(token))
    return invalidLine("quotes would be part of the token or name");
  if (hasPlaceholder(token, true))
    return invalidLine("the token refers to a variable, but the file expands no variables");
  if (token.startsWith("sha256:")) {
    if (!/^sha256:[0-9a-fA-F]{64}$/.test(token)) return invalidLine("sha256: takes 64 hex digits");
    return { name, role: role as Role, token: SecretDigest.ofHex(token.slice(7)) };
  }
  if (token.length < TOKEN_CHARS_MIN)
    return invalidLine(`a token must have at least ${TOKEN_CHARS_MIN} characters`);
  return { name, role: role as Role, token: SecretDigest.of(token), text: token };
}

/** How a client authenticated: by sending its secret, or by SCRAM. */
type Method = "secret" | "scram";

/** A credential that a client has used, with the role it had then. */
interface UsedCredential extends TokenEntry {
  readonly method: Method;
  readonly principal: Principal;
}

/**
 * Whether a credential that was accepted earlier still authenticates under `policy`, with the same
 * name and the same or a higher role.
 */
function isValid(policy: AuthenticationPolicy, used: TokenEntry, method: Method): boolean {
  const entries = entriesOf(policy).filter(({ token }) => token.equals(used.token));
  const entry =
    method === "scram" ? entries.find(({ name }) => name === used.name) : entries.at(-1);
  return entry?.name === used.name && includesRole(entry.role, used.role);
}

function entriesOf(policy: AuthenticationPolicy): readonly TokenEntry[] {
  if (policy.kind === "tokens") return policy.tokens;
  return policy.kind === "password"
    ? [{ name: policy.user, role: "admin", token: policy.password }]
    : [];
}

const hasCredentials = (policy: AuthenticationPolicy) =>
  policy.kind === "password" || policy.kind === "tokens";

/** In the audit log. A name that no user has may be a password that was typed in the wrong field. */
const UNKNOWN_NAME = "(unknown)";
const USERS_HINT =
  "this database has had users, so it checks every name; sign in as a user, or create one with nornicctl user add";

export interface AuthenticatorDeps {
  readonly logger?: Logger | undefined;
  readonly audit?: AuditLog | undefined;
  /** The target of a sign-in in the audit log. */
  readonly nodeId?: string | undefined;
  /** The users in the replicated state; a witness has none. */
  readonly directory?: UserSource | undefined;
}

/**
 * Authentication and authorization for all front ends, with per-address rate limiting of failed
 * attempts.
 */
export class Authenticator {
  #policy: AuthenticationPolicy;
  readonly #deps: AuthenticatorDeps;
  readonly #throttle: SignInThrottle;
  readonly #users: StoredUsers | undefined;
  /**
   * Digests of credentials that have authenticated. They bypass the rate limit, so that a guessing
   * client cannot lock out others at its address.
   */
  readonly #knownGood = new Set<string>();
  /**
   * The credentials that clients have used, by user or token name. All clients of one credential
   * share one `Principal` and one `Grant`, the handle through which their access is revoked.
   */
  readonly #used = new Map<string, readonly UsedCredential[]>();
  readonly #grants = new WeakMap<Principal, Grant>();
  /** The principal of the clients that are admitted without credentials. */
  #anonymous = this.#newPrincipal(ANONYMOUS, "admin");
  readonly #unchecked = new UncheckedNames();

  constructor(policy: AuthenticationPolicy, clock: Clock, deps: AuthenticatorDeps = {}) {
    const { logger = silentLogger, directory } = deps;
    this.#deps = deps;
    this.#policy = policy;
    this.#throttle = new SignInThrottle(clock, logger);
    this.#users =
      directory &&
      new StoredUsers({
        directory,
        throttle: this.#throttle,
        grants: this.#grants,
        isConfigured: (name) => this.isConfigured(name),
      });
    directory?.onChange(() => this.#onUsersChanged());
  }

  #onUsersChanged(): void {
    if (this.required) this.#revokeAnonymous();
    if (!this.#users?.haveExisted) return;
    const { directory } = this.#deps;
    for (const principal of this.#unchecked.remove((name) => directory?.hasKnown(name) === true))
      this.grantOf(principal).revoke("the server now has users, and checks credentials");
  }

  #revokeAnonymous(): void {
    const anonymous = this.#anonymous;
    this.#anonymous = this.#newPrincipal(ANONYMOUS, "admin");
    for (const principal of [anonymous, ...this.#unchecked.remove(() => true)])
      this.grantOf(principal).revoke("the server now requires authentication");
  }

  /**
   * Replaces the policy, and revokes the grant of each credential that was removed, changed, renamed
   * or given a lower role. A stricter policy revokes anonymous access.
   */
  reload(policy: AuthenticationPolicy): void {
    if (this.#policy.kind === "none" && policy.kind !== "none") this.#revokeAnonymous();
    this.#policy = policy;
    this.#knownGood.clear();
    this.#users?.reconcile();
    this.#onUsersChanged();
    for (const [name, all] of this.#used) {
      const valid = all.filter((used) => isValid(policy, used, used.method));
      if (valid.length === 0) this.#used.delete(name);
      else this.#used.set(name, valid);
      for (const { principal } of all.filter((used) => !valid.includes(used)))
        this.grantOf(principal).revoke(`the credentials of ${name} were revoked or changed`);
    }
  }

  /**
   * Returns the grant through which a principal's access is revoked.
   * @param principal - must have been returned by this authenticator
   */
  grantOf(principal: Principal): Grant {
    const grant = this.#grants.get(principal);
    invariant(grant !== undefined, "the principal must come from this authenticator");
    return grant;
  }

  get policy(): AuthenticationPolicy {
    return this.#policy;
  }

  /** Whether every client needs credentials. Corrupt users could hide an administrator. */
  get required(): boolean {
    if (this.#policy.kind !== "owner") return this.#policy.kind !== "none";
    const { directory } = this.#deps;
    return directory?.hasAdministrator === true || directory?.failure !== undefined;
  }

  /** Whether this client needs no credentials. Only the first call for a connection is asynchronous. */
  admitsAnonymous(peer: Peer | undefined): Awaitable<boolean> {
    if (this.#policy.kind !== "owner" || this.required) return !this.required;
    return andThen(peer?.isOwner() ?? false, (isOwner) =>
      isOwner ? andThen(this.#deps.directory?.initialize(), () => !this.required) : false,
    );
  }

  /** Whether `NORNICDB_AUTH` or the tokens file defines the name. It then hides a stored user. */
  isConfigured(name: string): boolean {
    return entriesOf(this.#policy).some((entry) => entry.name === name);
  }

  /**
   * The names and roles in this node's configuration, with a checksum that also covers their secrets.
   * It suffices to compare nodes, and is too short to identify a secret.
   */
  configured(): {
    readonly credentials: readonly Pick<TokenEntry, "name" | "role">[];
    readonly checksum: string;
  } {
    const entries = entriesOf(this.#policy);
    const lines = entries.map(({ name, role, token }) => token.keyedHash(`${role} ${name}`)).sort();
    return {
      credentials: entries.map(({ name, role }) => ({ name, role })),
      checksum: sha256(lines.join()).toString("hex", 0, 2),
    };
  }

  /** Like `authenticate`, and records a failure in the audit log. */
  signIn(credentials: Credentials, origin: Origin, peer?: Peer): Awaitable<Principal> {
    // Browsers and the console first try without credentials.
    if (credentials.kind === "none") return this.authenticate(credentials, "", peer);
    const fail = (error: unknown): never => {
      throw this.#signInFailure(nameOf(credentials), origin, error);
    };
    try {
      const principal = this.authenticate(credentials, origin.address ?? "", peer);
      return principal instanceof Promise ? principal.catch(fail) : principal;
    } catch (error) {
      return fail(error);
    }
  }

  /** Records a failed sign-in. @returns the error for the client */
  #signInFailure(name: string | undefined, origin: Origin, error: unknown): unknown {
    const { audit, directory, nodeId = "" } = this.#deps;
    const isKnown = name !== undefined && (this.isConfigured(name) || directory?.hasKnown(name));
    const actor = isKnown ? name : UNKNOWN_NAME;
    const entry = { ...origin, actor, action: "sign in", target: nodeId };
    audit?.failed({ ...entry, event: "sign_in_failed" }, error);
    const isWrong = error instanceof ReplicationError && error.code === "UNAUTHENTICATED";
    if (this.required || !isWrong || !this.#users?.haveExisted) return error;
    return new ReplicationError(error.code, `${error.message}: ${USERS_HINT}`);
  }

  /**
   * Verifies credentials and returns their principal. Only the first use of a connection, a name or a
   * stored user's password, and a wrong password, are asynchronous. A client that needs no credentials
   * is anonymous if it sends none, or if there has never been a user.
   * @param source - the client address, for rate limiting
   * @throws ReplicationError `UNAUTHENTICATED`; `OVERLOADED` after too many failures from `source`
   */
  authenticate(credentials: Credentials, source: string, peer?: Peer): Awaitable<Principal> {
    const users = this.#users;
    const isUnnamed = users === undefined || credentials.kind === "none" || isBlank(credentials);
    if (this.required || (!isUnnamed && users.haveExisted))
      return this.#verify(credentials, source);
    const policy = this.#policy;
    const retry = () => this.authenticate(credentials, source, peer);
    return andThen(this.admitsAnonymous(peer), (isAdmitted) => {
      const isOutdated = this.required || this.#policy !== policy;
      if (isOutdated || (!isUnnamed && users.haveExisted)) return retry();
      if (isAdmitted && isUnnamed) return this.#anonymous;
      if (isUnnamed) throw notOwner();
      const name = nameOf(credentials);
      const known = this.#unchecked.get(name);
      if (known === undefined) return this.#addUnchecked(name).then(retry);
      if (!isAdmitted) throw notOwner();
      return known;
    });
  }

  #verify(credentials: Credentials, source: string): Awaitable<Principal> {
    const users = this.#users;
    const failure = this.#deps.directory?.failure;
    if (failure !== undefined && this.#policy.kind === "owner") throw failure;
    if (credentials.kind === "none") {
      throw new ReplicationError(
        "UNAUTHENTICATED",
        "no credentials were sent; use a user and password, or a token",
      );
    }
    const fingerprint = fingerprintOf(credentials);
    const principal = this.#find(credentials);
    if (principal === undefined && credentials.kind === "basic" && users !== undefined)
      return users.authenticate(credentials, fingerprint, source);
    if (principal !== undefined && this.#knownGood.has(fingerprint)) return principal;
    // The address's earlier guesses must be counted before this one is answered.
    if (!this.#throttle.isBusy(source)) return this.#accept(credentials, source);
    return this.#throttle.serialize(source, async () => this.#accept(credentials, source));
  }

  /** This node may lag behind the first user, so it consults the leader once for each name. */
  async #addUnchecked(name: string | undefined): Promise<void> {
    const { directory } = this.#deps;
    const isConfirmed = (await directory?.catchUp()) === true;
    if (this.required || this.#users?.haveExisted) return;
    if (directory?.failure !== undefined) throw directory.failure;
    this.#unchecked.add(name, this.#newPrincipal(ANONYMOUS, "admin"), isConfirmed);
  }

  #accept(credentials: Exclude<Credentials, { kind: "none" }>, source: string): Principal {
    this.#throttle.check(source);
    const [fingerprint, principal] = [fingerprintOf(credentials), this.#find(credentials)];
    if (principal === undefined) throw this.#throttle.fail(source, fingerprint);
    this.#knownGood.add(fingerprint);
    return principal;
  }

  /**
   * Chooses how a SQL client authenticates.
   * @param user - the user or token name
   * @returns `password` if the server has only a hash of the secret, so the client must send it in
   * cleartext; `none` if no password is needed
   */
  challenge(user: string): Awaitable<Challenge> {
    return andThen(this.#challenge(user), (challenge): Challenge => {
      if (typeof challenge === "string") return challenge;
      const prove: ScramChallenge["prove"] = (message, proof, address) => {
        try {
          return challenge.prove(message, proof, address);
        } catch (error) {
          throw this.#signInFailure(user, { protocol: "sql", address }, error);
        }
      };
      return { ...challenge, prove };
    });
  }

  #challenge(user: string): Awaitable<Challenge> {
    const users = this.#users;
    const configured = () => this.#configuredChallenge(user);
    if (users === undefined || this.isConfigured(user)) return configured();
    if (!this.required && !users.haveExisted) {
      if (this.#unchecked.get(user) !== undefined) return "none";
      // A failure is reported by the sign-in that follows.
      return this.#addUnchecked(user).then(() => this.#challenge(user), configured);
    }
    return users.challenge(user).then((challenge) => challenge ?? configured());
  }

  #configuredChallenge(user: string): Challenge {
    if (!hasCredentials(this.#policy)) return "none";
    if (this.#policy.scram === undefined) return "password";
    const { salts, keys } = this.#policy.scram;
    const known = keys.get(user);
    if (known?.length === 0) return "password";
    return {
      salt: salts.saltOf(user),
      iterations: salts.iterations,
      prove: (message, proof, source) => {
        const first: ScramKeys = known?.[0] ?? salts.mockKeys(user);
        const fingerprint = `scram ${user} ${recoverStoredKey(first, message, proof).toString("base64")}`;
        if (!this.#knownGood.has(fingerprint)) this.#throttle.check(source);
        const right = provenKeys(known ?? [], message, proof);
        // The credential is checked against the current policy, which may have been reloaded since
        // the SCRAM challenge was sent.
        const entry = right && { name: user, role: right.role, token: right.token };
        if (right === undefined || entry === undefined || !isValid(this.#policy, entry, "scram"))
          throw this.#throttle.fail(source, fingerprint);
        this.#knownGood.add(fingerprint);
        const principal = this.#principalOf(entry, "scram");
        return { principal, signature: serverSignature(right, message) };
      },
    };
  }

  /**
   * @param describe - the request, for the audit log
   * @throws ReplicationError `FORBIDDEN`
   */
  authorize(
    principal: Principal,
    requiredRole: Role,
    describe?: () => Origin & Pick<AuditEntry, "action">,
  ): void {
    const error = this.check(principal, requiredRole, describe);
    if (error !== undefined) throw error;
  }

  /** Like `authorize`, but returns the error. */
  check(
    principal: Principal,
    requiredRole: Role,
    describe?: () => Origin & Pick<AuditEntry, "action">,
  ): ReplicationError | undefined {
    const error = accessError(principal, requiredRole);
    if (error === undefined) return undefined;
    const { audit, nodeId = "" } = this.#deps;
    const entry = { event: "access_denied", actor: principal.name, target: nodeId } as const;
    if (describe !== undefined) audit?.failed({ ...entry, ...describe() }, error);
    return error;
  }

  #find(credentials: Exclude<Credentials, { kind: "none" }>): Principal | undefined {
    const policy = this.#policy;
    const secret = credentials.kind === "basic" ? credentials.password : credentials.token;
    const digest = sha256(secret);
    if (policy.kind === "password") {
      const right = policy.password.matches(digest);
      const user = credentials.kind === "basic" ? credentials.user : "";
      const known = SecretDigest.of(policy.user).matches(sha256(user));
      const entry = { name: policy.user, role: "admin", token: policy.password } as const;
      return right && known ? this.#principalOf(entry, "secret") : undefined;
    }
    if (policy.kind === "tokens") {
      let found: TokenEntry | undefined;
      for (const entry of policy.tokens) if (entry.token.matches(digest)) found = entry;
      return found && this.#principalOf(found, "secret");
    }
    return undefined;
  }

  #principalOf({ name, role, token }: TokenEntry, method: Method): Principal {
    const all = this.#used.get(name) ?? [];
    const known = all.find(
      (used) => used.role === role && used.method === method && used.token.equals(token),
    );
    if (known !== undefined) return known.principal;
    const principal = this.#newPrincipal(name, role);
    this.#used.set(name, [...all, { name, role, token, method, principal }]);
    return principal;
  }

  #newPrincipal(name: string, role: Role): Principal {
    const principal = { name, role };
    this.#grants.set(principal, new Grant());
    return principal;
  }
}

function notOwner(): ReplicationError {
  const message =
    "this node has no credentials configured, so it admits only its own system user and root, where Linux can name them";
  const hint = "connect as that user, or set NORNICDB_AUTH=user:password on the node";
  return new ReplicationError("UNAUTHENTICATED", `${message}: ${hint}`);
}

const nameOf = (credentials: Credentials): string | undefined =>
  credentials.kind === "basic" ? credentials.user : undefined;

/** Some clients send empty fields in place of no credentials. */
const isBlank = (credentials: Exclude<Credentials, { kind: "none" }>): boolean =>
  credentials.kind === "basic"
    ? credentials.user === "" && credentials.password === ""
    : credentials.token === "";

/** A fingerprint that identifies credentials without revealing them. */
function fingerprintOf(credentials: Exclude<Credentials, { kind: "none" }>): string {
  const { kind } = credentials;
  const text = kind === "basic" ? `${credentials.user}:${credentials.password}` : credentials.token;
  return sha256(`${kind} ${text}`).toString("base64");
}
