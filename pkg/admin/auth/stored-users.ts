import type { Awaitable } from "../../base/index.ts";
import type { User } from "../../base/user-roles.ts";
import { Grant } from "./grant.ts";
import { highestRole, includesRole, type Principal } from "./principal.ts";
import {
  matchesPassword,
  parseVerifier,
  provenKeys,
  recoverStoredKey,
  type ScramChallenge,
  ScramSalts,
  serverSignature,
  type Verifier,
} from "./scram.ts";
import type { SignInThrottle } from "./sign-in-throttle.ts";

/** This node's copy of the replicated users. */
export interface UserSource {
  /** See `User.mockKey`. Undefined if there has never been a user. */
  readonly mockKey: string | undefined;
  /** Set while the stored users are corrupt. */
  readonly failure: Error | undefined;
  /** Whether a user has the role `admin`. */
  readonly hasAdministrator: boolean;
  /** Waits for the first load, which includes the leader's state if one is known. Never rejects. */
  initialize(): Awaitable<void>;
  get(name: string): User | undefined;
  /** Whether the name is a user's, or has been since this node started. */
  hasKnown(name: string): boolean;
  /**
   * Loads every change that was acknowledged before the call, if a leader responds. Never rejects.
   * @returns whether the leader's state was loaded
   */
  catchUp(): Promise<boolean>;
  onChange(listener: () => void): void;
}

interface StoredUsersDeps {
  readonly directory: UserSource;
  readonly throttle: SignInThrottle;
  readonly grants: WeakMap<Principal, Grant>;
  /** Whether the node's configuration defines the name, which then hides a stored user. */
  isConfigured(name: string): boolean;
}

/** A user who has signed in on this node. All connections of the user share it. */
interface SignedIn {
  user: User;
  readonly principal: Principal;
  readonly grant: Grant;
  /** The fingerprint of a password that matched `user.verifier`, so that it is derived only once. */
  fingerprint: string | undefined;
  /**
   * The addresses from which the user has signed in. There the right password bypasses the rate
   * limit, so that a guessing client cannot lock the user out.
   */
  readonly sources: Set<string>;
}

/** Addresses remembered per user. The oldest is evicted first. */
const SOURCES_MAX = 1_000;

/** Authenticates the users of the replicated state, and applies their changes to open connections. */
export class StoredUsers {
  readonly #deps: StoredUsersDeps;
  readonly #signedIn = new Map<string, SignedIn>();

  constructor(deps: StoredUsersDeps) {
    this.#deps = deps;
    deps.directory.onChange(() => this.reconcile());
  }

  /** Whether there is a user, or has been one. */
  get haveExisted(): boolean {
    return this.#deps.directory.mockKey !== undefined;
  }

  /** Revokes the access of each user who has lost a permission. Added roles apply in place. */
  reconcile(): void {
    for (const [name, signedIn] of this.#signedIn) {
      const user = this.#find(name);
      const reason = revocationReason(signedIn.user, user);
      if (user !== undefined && reason === undefined) {
        if (user.verifier !== signedIn.user.verifier) signedIn.fingerprint = undefined;
        signedIn.user = user;
        continue;
      }
      this.#signedIn.delete(name);
      signedIn.grant.revoke(`the user ${name} ${reason}`);
    }
  }

  /** Returns at once for a password that has been verified for this address before. */
  authenticate(
    { user: name, password }: { readonly user: string; readonly password: string },
    fingerprint: string,
    source: string,
  ): Awaitable<Principal> {
    const cached = this.#cached(name, fingerprint, source);
    if (cached !== undefined) return cached;
    const { directory, throttle } = this.#deps;
    throttle.check(source);
    const caughtUp = directory.catchUp();
    return throttle.serialize(source, async () => {
      await caughtUp;
      const earlier = this.#cached(name, fingerprint, source);
      if (earlier !== undefined) return earlier;
      throttle.check(source);
      const user = this.#find(name);
      const matches = this.haveExisted && (await matchesPassword(this.#verifierOf(name), password));
      const signedIn = matches ? this.#signIn(user, source) : undefined;
      if (signedIn === undefined) throw throttle.fail(source, fingerprint);
      signedIn.fingerprint = fingerprint;
      return signedIn.principal;
    });
  }

  /** @returns undefined if there has never been a user */
  async challenge(name: string): Promise<ScramChallenge | undefined> {
    const { directory, throttle } = this.#deps;
    await directory.catchUp();
    if (!this.haveExisted) return undefined;
    const user = this.#find(name);
    const verifier = this.#verifierOf(name);
    const prove: ScramChallenge["prove"] = (message, proof, source) => {
      const keys = provenKeys([verifier, verifier.rawKeys ?? verifier], message, proof);
      if (!keys || !this.#signedIn.get(name)?.sources.has(source)) throttle.check(source);
      const signedIn = keys && this.#signIn(user, source);
      if (keys && signedIn)
        return { principal: signedIn.principal, signature: serverSignature(keys, message) };
      const key = recoverStoredKey(verifier, message, proof);
      throw throttle.fail(source, `scram ${key.toString("base64")}`);
    };
    return { salt: verifier.salt, iterations: verifier.iterations, prove };
  }

  #find(name: string): User | undefined {
    const user = this.#deps.directory.get(name);
    return user === undefined || this.#deps.isConfigured(name) ? undefined : user;
  }

  #cached(name: string, fingerprint: string, source: string): Principal | undefined {
    const signedIn = this.#signedIn.get(name);
    const isKnown = signedIn?.fingerprint === fingerprint && signedIn.sources.has(source);
    return isKnown ? signedIn.principal : undefined;
  }

  /** An unknown name gets a verifier that nothing matches, with the same salt on every node. */
  #verifierOf(name: string): Verifier {
    const salts = new ScramSalts(Buffer.from(this.#deps.directory.mockKey ?? ""));
    const mock = {
      ...salts.mockKeys(name),
      salt: salts.saltOf(name),
      iterations: salts.iterations,
    };
    return parseVerifier(this.#find(name)?.verifier ?? "") ?? mock;
  }

  /** @param verified - the user whose verifier matched; the record may have changed since */
  #signIn(verified: User | undefined, source: string): SignedIn | undefined {
    const user = verified && this.#find(verified.name);
    if (user === undefined || user.suspended || user.verifier !== verified?.verifier)
      return undefined;
    const signedIn = this.#signedIn.get(user.name) ?? this.#add(user);
    const { sources } = signedIn;
    sources.add(source);
    if (sources.size > SOURCES_MAX) sources.delete(sources.values().next().value as string);
    return signedIn;
  }

  #add(user: User): SignedIn {
    const principal: Principal = {
      name: user.name,
      get role() {
        return highestRole(signedIn.user.roles);
      },
      get stored() {
        return { roles: signedIn.user.roles, changeRequired: signedIn.user.changeRequired };
      },
    };
    const signedIn: SignedIn = {
      user,
      principal,
      grant: new Grant(),
      fingerprint: undefined,
      sources: new Set(),
    };
    this.#deps.grants.set(principal, signedIn.grant);
    this.#signedIn.set(user.name, signedIn);
    return signedIn;
  }
}

function revocationReason(before: User, after: User | undefined): string | undefined {
  if (after === undefined) return "was dropped or renamed";
  if (after.suspended) return "was suspended";
  if (after.generation !== before.generation) return "was changed by an administrator";
  if (after.changeRequired && !before.changeRequired) return "must change the password";
  const lost = before.roles.find((role) => !after.roles.some((held) => includesRole(held, role)));
  return lost && `lost the role ${lost}`;
}
