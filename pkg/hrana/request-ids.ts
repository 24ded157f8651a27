import { createHash } from "node:crypto";
import { once } from "../base/once.ts";
import { GENERATED_MS, idCreatedMs } from "../replication/attempt.ts";
import type { DerivedId } from "../sqlite/api/connection.ts";
import { verbOf } from "../sqlite/sql/classify.ts";
import { scanStatements, scanTokens } from "../sqlite/sql/tokens.ts";
import type { Allocation } from "./memory.ts";
import type { SqlText, StreamRequest } from "./requests.ts";

/** A part of one HTTP request or WebSocket message. */
export interface Call {
  /** The memory of the whole request, which also identifies it. */
  readonly memory: Allocation;
  /** Present if the request may be a repetition. */
  readonly ids?: RequestIds | undefined;
  /** The position within the request. */
  readonly path?: string;
}

export function partOf({ memory, ids, path = "" }: Call, at: number): Call {
  return { memory, ids, path: `${path}/${at}` };
}

const COMMITS = /^(commit|end|release)$/;
const WRITES_NOTHING = /^(begin|commit|end|release|savepoint|rollback|select|values|explain)$/;

const digest = (data: string | Uint8Array): string =>
  createHash("sha256").update(data).digest("base64url").slice(0, 27);

/**
 * Derives the request ids of the writes in an HTTP request, so that a repetition on any node has the
 * same ones. The derivation is therefore a peer format.
 */
export class RequestIds {
  readonly #scope: string;
  readonly #keyCreatedMs: number | undefined;
  readonly #body: Uint8Array;
  #bodyDigest: string | undefined;
  readonly #verbs: () => readonly string[];

  /** @param key - the `Idempotency-Key`, or a baton that is valid once */
  constructor(
    user: string,
    key: string,
    body: Uint8Array,
    requests: readonly StreamRequest[],
    isBaton = false,
  ) {
    this.#keyCreatedMs = isBaton ? GENERATED_MS : idCreatedMs(key);
    this.#scope = JSON.stringify([user, key]);
    this.#body = body;
    this.#verbs = once(() =>
      requests
        .flatMap(textsOf)
        .flatMap((sql) => Array.from(scanStatements(scanTokens(String(sql))), verbOf)),
    );
  }

  get mayCommit(): boolean {
    return this.#verbs().some((verb) => COMMITS.test(verb));
  }

  get mayWrite(): boolean {
    return !this.#verbs().every((verb) => WRITES_NOTHING.test(verb));
  }

  ofWrite(path = ""): DerivedId {
    return { requestId: `hrana:${digest(this.#scope + path)}`, keyCreatedMs: this.#keyCreatedMs };
  }

  /**
   * The log cannot tell two commits under one id apart, so this id also depends on the request's body.
   * @param path - of the statement that began the transaction; undefined if an earlier request did
   */
  ofCommit(path: string | undefined): DerivedId {
    this.#bodyDigest ??= digest(this.#body);
    return this.ofWrite(`${path ?? ""} ${this.#bodyDigest}`);
  }
}

export function textsOf(request: StreamRequest): SqlText[] {
  if (request.type === "batch") return request.steps.map(({ statement }) => statement.sql);
  if (request.type === "execute") return [request.statement.sql];
  return request.type === "sequence" ? [request.sql] : [];
}
