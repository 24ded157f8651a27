/**
 * The request id of a user change. A user command has random salts, so the state machine cannot
 * compare a retry with the first attempt. Instead, a `note` operation under the request id, the
 * claim, records a digest of the requests, and the command gets an id that derives from the claim.
 * The field names of `StoredClaim` are a stored format.
 */

import { hash } from "node:crypto";
import { createVerifier, matchesPassword, parseVerifier } from "../../../admin/auth/scram.ts";
import type { JsonValue } from "../../../base/index.ts";
import { type Receipt, ReplicationError } from "../../../replication/index.ts";
import type { Random } from "../../../runtime/index.ts";
import { KEY_REUSED } from "../../../state-machine/idempotency-cache.ts";
import { type FindRequest, findOutcome } from "../request-id.ts";
import type { UserRequest } from "./user-request.ts";

export interface UserClaimDeps {
  readonly random: Random;
  readonly findRequest: FindRequest;
  /** Replicates a `note` operation. A duplicate returns the result of the first command. */
  writeNote(text: string, requestId: string): Promise<Receipt>;
}

interface StoredClaim {
  /** The requests contain passwords, so their digest is salted and stretched like a password. */
  readonly users: string;
  /** The number of changes that each request made. */
  readonly updates: readonly number[];
}

export class UserClaim {
  readonly #deps: UserClaimDeps;
  readonly #requestId: string;
  readonly #requests: UserRequest[] = [];
  readonly #updates: number[] = [];
  readonly #actor: string | undefined;
  #stored: StoredClaim | undefined;
  #isApplied = false;

  constructor(deps: UserClaimDeps, requestId: string, actor: string | undefined) {
    this.#deps = deps;
    this.#requestId = requestId;
    this.#actor = actor;
  }

  /** Whether an earlier attempt took effect, so that its requests would no longer be valid. */
  get isApplied(): boolean {
    return this.#isApplied;
  }

  get isEmpty(): boolean {
    return this.#requests.length === 0;
  }

  /**
   * Call it after reading the users: if they reflect an earlier attempt, so does the cache.
   * @throws ReplicationError `KEY_REUSED`
   */
  async lookUp(): Promise<void> {
    const found = await this.#findCommit(this.#requestId);
    if (found === undefined) return;
    this.#stored = decodeClaim(found);
    this.#isApplied = (await this.#findCommit(commandId(this.#stored))) !== undefined;
  }

  /**
   * @param updates - omitted if `isApplied`
   * @returns the number of changes, which for a retry is that of the first attempt
   */
  add(request: UserRequest, updates = this.#stored?.updates[this.#requests.length] ?? 0): number {
    this.#requests.push(request);
    this.#updates.push(updates);
    return updates;
  }

  /**
   * Binds the request id to the added requests, unless it is bound already.
   * @returns the request id of the user command
   * @throws ReplicationError `KEY_REUSED` if it is bound to other requests
   */
  async commit(): Promise<string> {
    const { random, writeNote } = this.#deps;
    const digest = hash("sha256", JSON.stringify([this.#actor, this.#requests]), "hex");
    if (this.#stored === undefined) {
      const own = { users: await createVerifier(digest, random), updates: this.#updates };
      const { result } = await writeNote(
        JSON.stringify(own satisfies StoredClaim),
        this.#requestId,
      );
      this.#stored = decodeClaim(result);
      if (this.#stored.users === own.users) return commandId(own);
    }
    const verifier = parseVerifier(this.#stored.users);
    if (verifier === undefined || !(await matchesPassword(verifier, digest))) throw keyReused();
    return commandId(this.#stored);
  }

  async #findCommit(id: string): Promise<JsonValue | undefined> {
    const found = await findOutcome(this.#deps.findRequest, id);
    return found?.ok ? found.value : undefined;
  }
}

const commandId = ({ users }: StoredClaim): string => `users-${hash("sha256", users, "base64url")}`;

/** A client can store any text as a note, so the form is checked before it is parsed. */
const CLAIM = /^\{"users":"[\w$:+/=-]+","updates":\[((0|[1-9]\d*)(,(0|[1-9]\d*))*)?\]\}$/;

/** @throws ReplicationError `KEY_REUSED` for the result of any other command */
function decodeClaim(result: JsonValue): StoredClaim {
  const { text } = Object(Array.isArray(result) && result[0]) as { readonly text?: unknown };
  if (typeof text !== "string" || !CLAIM.test(text)) throw keyReused();
  return JSON.parse(text);
}

const keyReused = (): ReplicationError => new ReplicationError(KEY_REUSED.code, KEY_REUSED.message);
