import type { Origin } from "../../../admin/auth/audit-log.ts";
import type { Authenticator } from "../../../admin/auth/authentication.ts";
import { accessError, type Principal, USER_LIMITS } from "../../../admin/auth/principal.ts";
import { createVerifier } from "../../../admin/auth/scram.ts";
import { type Command, type Receipt, ReplicationError } from "../../../replication/index.ts";
import type { WriteOptions } from "../../../replication/replicator.ts";
import type { User } from "../../../storage/index.ts";
import {
  encodeUserCommand,
  USER_OPERATIONS_MAX,
  type UserOperation,
} from "../../../storage/users/user-command.ts";
import { UserWriteSet } from "../../../storage/users/user-write-set.ts";
import { toRequestId } from "../request-id.ts";
import { UserClaim, type UserClaimDeps } from "./user-claim.ts";
import { isAdministrator, type UserDirectory } from "./user-directory.ts";
import { checkName, checkPassword, toRole, type UserRequest } from "./user-request.ts";

/** A user without its secrets. */
export type UserInfo = Pick<User, "name" | "roles" | "changeRequired" | "suspended">;

export interface UserTransactionOptions extends Pick<WriteOptions, "durability" | "term"> {
  /** Idempotency key: the changes take effect once, however often they are requested. */
  readonly requestId?: string | undefined;
  readonly timeoutMs?: number | undefined;
  /** Aborts the waits before the commit. */
  readonly signal?: AbortSignal | undefined;
  /** For the audit log. The default is the embedding program. */
  readonly origin?: Origin | undefined;
}

export interface UserTransactionDeps extends UserClaimDeps {
  readonly directory: UserDirectory;
  readonly authenticator: Authenticator;
  replicate(command: Command, options: UserTransactionOptions): Promise<Receipt>;
}

type Request<Kind extends UserRequest["kind"]> = Extract<UserRequest, { readonly kind: Kind }>;

/**
 * The user changes of one transaction, which become one command. Each request is checked against the
 * leader's state when it is added, and again by the state machine at the commit. Discard the
 * transaction after an error.
 */
export class UserTransaction {
  readonly #deps: UserTransactionDeps;
  /** Undefined for the embedding program, which is an administrator. */
  readonly #actor: Principal | undefined;
  readonly #options: UserTransactionOptions;
  readonly #operations: UserOperation[] = [];
  readonly #claim: UserClaim | undefined;
  #stored: ReadonlyMap<string, User> | undefined;
  readonly #writeSet = new UserWriteSet((name) => this.#stored?.get(name));

  constructor(
    deps: UserTransactionDeps,
    actor: Principal | undefined,
    options: UserTransactionOptions,
  ) {
    this.#deps = deps;
    this.#actor = actor;
    this.#options = options;
    const requestId = toRequestId(options.requestId);
    if (requestId !== undefined) this.#claim = new UserClaim(deps, requestId, actor?.name);
  }

  get hasWrites(): boolean {
    return this.#operations.length > 0;
  }

  /** All users by name, with this transaction's changes. @throws ReplicationError `FORBIDDEN` */
  async list(): Promise<readonly UserInfo[]> {
    this.#requireAdmin();
    await this.#read();
    return this.#users().map(({ name, roles, changeRequired, suspended }) => ({
      name,
      roles,
      changeRequired,
      suspended,
    }));
  }

  /**
   * @returns the number of changes; 0 if `ifExists` or `onConflict` skipped the request
   * @throws ReplicationError `FORBIDDEN`, `INVALID`, `NOT_FOUND`, `CONFLICT`, `TOO_LARGE` or
   * `KEY_REUSED`
   */
  async add(request: UserRequest): Promise<number> {
    if (request.kind !== "change-password") this.#requireAdmin();
    await this.#read();
    const claim = this.#claim;
    if (claim?.isEmpty) await claim.lookUp();
    if (claim?.isApplied) return claim.add(request);
    const before = this.#writeSet.updates;
    for (const operation of await this.#operationsOf(request)) {
      if (this.#operations.length >= USER_OPERATIONS_MAX) throw tooManyOperations();
      if (operation.op !== "create") this.#checkStored(operation.name);
      try {
        this.#writeSet.apply(operation);
      } catch (error) {
        throw aboutUser(error);
      }
      // A name that can never exist is skipped here, because the log would refuse it.
      if (this.#writeSet.writes.has(operation.name) || this.#stored?.has(operation.name))
        this.#operations.push(operation);
    }
    if (request.kind === "create" && this.#users().length > USER_LIMITS.usersMax)
      throw tooManyUsers();
    const updates = this.#writeSet.updates - before;
    claim?.add(request, updates);
    return updates;
  }

  /**
   * Replicates the changes, and applies them to this node's connections before it returns.
   * Under a request id, requests that change nothing are replicated too, so that a retry does not
   * apply them to a later state.
   * @returns undefined if nothing was replicated
   */
  async commit(): Promise<Receipt | undefined> {
    const claim = this.#claim?.isEmpty ? undefined : this.#claim;
    if (!this.hasWrites && claim === undefined) return undefined;
    const requestId = toRequestId(await claim?.commit());
    const command = { ...encodeUserCommand(this.#operations), requestId };
    // The change may revoke the actor's own access. That must not abort the wait for its outcome.
    const receipt = await this.#deps
      .replicate(command, { ...this.#options, signal: undefined })
      .catch((error: unknown) => Promise.reject(aboutUser(error)));
    // The first administrator ends anonymous access, for which no member consults the leader.
    const hadAdministrator = [...(this.#stored?.values() ?? [])].some(isAdministrator);
    if (!hadAdministrator && this.#users().some(isAdministrator))
      await this.#deps.directory.announce();
    await this.#deps.directory.catchUp();
    return receipt;
  }

  async #read(): Promise<void> {
    if (this.#stored !== undefined) return;
    const users = await this.#deps.directory.read(this.#options);
    this.#stored = new Map(users.map((user) => [user.name, user]));
    // The barrier may have brought a change that revokes the actor's access.
    const revocation = this.#actor && this.#deps.authenticator.grantOf(this.#actor).revocation;
    if (revocation !== undefined) throw revocation;
  }

  #users(): readonly User[] {
    const names = new Set([...(this.#stored?.keys() ?? []), ...this.#writeSet.writes.keys()]);
    return [...names].sort().flatMap((name) => this.#writeSet.user(name) ?? []);
  }

  async #operationsOf(request: UserRequest): Promise<readonly UserOperation[]> {
    switch (request.kind) {
      case "create":
        return [await this.#create(request)];
      case "alter":
        return [await this.#alter(request)];
      case "change-password":
        return [await this.#changePassword(request)];
      case "rename": {
        const { name, to, ifExists } = request;
        this.#checkNewName(to);
        return [{ op: "rename", name, to, generation: this.#randomToken(), ifExists }];
      }
      case "drop":
        this.#checkOther(request.name, "drop");
        return [{ op: "drop", name: request.name, ifExists: request.ifExists }];
      default: {
        const roles = [...new Set(request.roles.map(toRole))];
        return request.names.map((name) => ({ op: request.kind, name, roles }));
      }
    }
  }

  async #create(request: Request<"create">): Promise<UserOperation> {
    const { name, password, changeRequired, suspended, onConflict } = request;
    this.#checkNewName(name);
    checkPassword(password);
    if (onConflict === "replace") this.#checkOther(name, "replace");
    return {
      op: "create",
      name,
      roles: [...new Set(request.roles.map(toRole))],
      verifier: await this.#verifierOf(password),
      changeRequired,
      suspended,
      generation: this.#randomToken(),
      mockKey: this.#deps.directory.mockKey ?? this.#randomToken(),
      onConflict,
    };
  }

  async #alter(request: Request<"alter">): Promise<UserOperation> {
    const { name, ifExists, password, roles, changeRequired, suspended } = request;
    if (password !== undefined) checkPassword(password);
    if (suspended) this.#checkOther(name, "suspend");
    const closesConnections = suspended || (password !== undefined && !this.#isActor(name));
    return {
      op: "alter",
      name,
      ifExists,
      ...(roles === undefined ? {} : { roles: [...new Set(roles.map(toRole))] }),
      ...(password === undefined ? {} : { verifier: await this.#verifierOf(password) }),
      ...(changeRequired === undefined ? {} : { changeRequired }),
      ...(suspended === undefined ? {} : { suspended }),
      ...(closesConnections ? { generation: this.#randomToken() } : {}),
    };
  }

  async #changePassword(request: Request<"change-password">): Promise<UserOperation> {
    const { oldPassword, password } = request;
    const user = this.#actor?.stored && this.#stored?.get(this.#actor.name);
    if (user === undefined) throw notStored();
    const { name } = user;
    checkPassword(password);
    if (password === oldPassword) throw invalidPassword("the new password equals the old one");
    try {
      const credentials = { kind: "basic", user: name, password: oldPassword } as const;
      await this.#deps.authenticator.authenticate(credentials, `user ${name}`);
    } catch (error) {
      const isWrong = error instanceof ReplicationError && error.code === "UNAUTHENTICATED";
      throw isWrong ? invalidPassword("the old password is wrong") : error;
    }
    const verifier = await this.#verifierOf(password);
    return { op: "alter", name, verifier, changeRequired: false, ifVerifier: user.verifier };
  }

  #verifierOf(password: string): Promise<string> {
    return createVerifier(password, this.#deps.random);
  }

  #randomToken(): string {
    return Buffer.from(this.#deps.random.bytes(16)).toString("base64url");
  }

  #requireAdmin(): void {
    const error = this.#actor && accessError(this.#actor, "admin");
    if (error !== undefined) throw error;
  }

  #isActor(name: string): boolean {
    return this.#actor?.stored !== undefined && this.#actor.name === name;
  }

  #checkOther(name: string, verb: string): void {
    if (!this.#isActor(name)) return;
    throw new ReplicationError("INVALID", `you cannot ${verb} your own user`, {
      field: "name",
      hint: "sign in as another administrator",
    });
  }

  #checkNewName(name: string): void {
    checkName(name);
    if (this.#deps.authenticator.isConfigured(name)) throw configured(name);
  }

  #checkStored(name: string): void {
    if (this.#writeSet.user(name) === undefined && this.#deps.authenticator.isConfigured(name))
      throw configured(name);
  }
}

/** Marks a refusal, so that the protocols do not report it as one about the graph. */
function aboutUser(error: unknown): unknown {
  if (!(error instanceof ReplicationError)) return error;
  if (error.code !== "NOT_FOUND" && error.code !== "CONFLICT") return error;
  const details = { ...error.details, field: "user", hint: "nornicctl user list shows the users" };
  return new ReplicationError(error.code, `${error.message}; nothing was changed`, details);
}

function configured(name: string): ReplicationError {
  const message = `${JSON.stringify(name)} is defined by NORNICDB_AUTH or the tokens file, not stored in the cluster; nothing was changed`;
  const hint = "edit that setting on every node, or rename the entry there and create this user";
  return new ReplicationError("CONFLICT", message, { field: "user", hint });
}

function notStored(): ReplicationError {
  return new ReplicationError("INVALID", "this session is not signed in as a stored user", {
    field: "user",
    hint: "change NORNICDB_AUTH or the tokens file on every node, or create a user with nornicctl user add",
  });
}

const invalidPassword = (message: string): ReplicationError =>
  new ReplicationError("INVALID", message, { field: "password" });

const tooManyUsers = (): ReplicationError =>
  new ReplicationError("TOO_LARGE", `the limit of ${USER_LIMITS.usersMax} users is reached`, {
    hint: "remove unused ones with nornicctl user remove",
  });

const tooManyOperations = (): ReplicationError =>
  new ReplicationError("TOO_LARGE", `a transaction may make ${USER_OPERATIONS_MAX} user changes`, {
    hint: "split it into several transactions",
  });
