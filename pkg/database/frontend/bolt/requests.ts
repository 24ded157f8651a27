import {
  isList,
  isMap,
  Unpacker,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { type DatabaseName, databaseNamed } from "../../session/index.ts";
import { BoltError, invalidRequest } from "./failures.ts";
import type { TransactionOptions } from "./session.ts";

/** Structure tags of the Bolt request messages. */
export const REQUESTS = {
  HELLO: 0x01,
  GOODBYE: 0x02,
  RESET: 0x0f,
  RUN: 0x10,
  BEGIN: 0x11,
  COMMIT: 0x12,
  ROLLBACK: 0x13,
  DISCARD: 0x2f,
  PULL: 0x3f,
  TELEMETRY: 0x54,
  ROUTE: 0x66,
  LOGON: 0x6a,
  LOGOFF: 0x6b,
} as const;

export type RequestName = keyof typeof REQUESTS;

const NAMES: ReadonlyMap<number, RequestName> = new Map(
  Object.entries(REQUESTS).map(([name, tag]) => [tag, name as RequestName]),
);

export interface BoltRequest {
  readonly name: RequestName;
  readonly fields: readonly Value[];
}

/** @throws BoltError or ValueError if the message is malformed */
export function readRequest(message: Buffer): BoltRequest {
  const unpacker = new Unpacker(message);
  const { tag, fields: count } = unpacker.structure();
  const name = NAMES.get(tag);
  if (name === undefined) throw invalidRequest(`unknown message 0x${tag.toString(16)}`);
  const fields: Value[] = [];
  for (let at = 0; at < count; at += 1) fields.push(unpacker.unpack());
  if (!unpacker.isAtEnd) throw invalidRequest(`${name} has trailing bytes`);
  return { name, fields };
}

/** Detects a RESET from its two header bytes, without decoding the message. */
export const isReset = (message: Buffer) => message[1] === REQUESTS.RESET && message[0] === 0xb0;

export function mapField({ name, fields }: BoltRequest, at: number): ValueMap {
  const field = fields[at];
  if (field !== undefined && isMap(field)) return field;
  throw invalidRequest(`${name}: field ${at + 1} must be a map`);
}

export function stringField({ name, fields }: BoltRequest, at: number): string {
  const field = fields[at];
  if (typeof field === "string") return field;
  throw invalidRequest(`${name}: field ${at + 1} must be a string`);
}

/** @throws for an unknown database or an impersonation request */
export function targetDatabase(extra: ValueMap): DatabaseName {
  const database = databaseNamed(extra.get("db"));
  checkImpersonation(extra);
  return database;
}

function checkImpersonation(extra: ValueMap): void {
  if ((extra.get("imp_user") ?? null) !== null)
    throw new BoltError(
      "Neo.ClientError.Security.Forbidden",
      "impersonation is not supported; connect as that user",
    );
}

/** @throws BoltError for an unknown mode, which must not be taken for write access */
function modeOf(extra: ValueMap): TransactionOptions["mode"] {
  const mode = extra.get("mode") ?? "w";
  if (typeof mode === "string" && /^(r|read)$/i.test(mode)) return "read";
  if (typeof mode === "string" && /^(w|write)$/i.test(mode)) return "write";
  throw invalidRequest('mode must be "r" or "w"');
}

/** @throws BoltError for impersonation, or for read-only access inside a write transaction */
export function checkRunInTransaction(
  { fields: [, , extra] }: BoltRequest,
  mode: TransactionOptions["mode"],
): void {
  if (extra === undefined || !isMap(extra)) return;
  checkImpersonation(extra);
  if (modeOf(extra) === "read" && mode === "write")
    throw invalidRequest('mode "r" cannot be set inside a write transaction; send it with BEGIN');
}

/** Parses the options of BEGIN or of an autocommit RUN. */
export function transactionOptions(extra: ValueMap): TransactionOptions {
  const database = targetDatabase(extra);
  const bookmarks = extra.get("bookmarks") ?? [];
  if (!isList(bookmarks) || !bookmarks.every((item): item is string => typeof item === "string"))
    throw new BoltError("Neo.ClientError.Transaction.InvalidBookmark", "bookmarks must be strings");
  const timeout = extra.get("tx_timeout") ?? null;
  if (timeout !== null && (typeof timeout !== "number" || !(timeout >= 0)))
    throw invalidRequest("tx_timeout must be a number of milliseconds");
  const metadata = extra.get("tx_metadata") ?? new Map();
  if (!isMap(metadata)) throw invalidRequest("tx_metadata must be a map");
  return {
    database,
    mode: modeOf(extra),
    bookmarks,
    timeoutMs: timeout === null || timeout === 0 ? undefined : timeout,
    metadata,
  };
}

export interface PullRequest {
  /** Number of rows requested; Infinity for all. */
  readonly rows: number;
  /** The `qid` of the result; undefined for the most recent one. */
  readonly result: number | undefined;
}

export function parsePullRequest(request: BoltRequest): PullRequest {
  const extra = mapField(request, 0);
  const rows = extra.get("n");
  const result = extra.get("qid") ?? -1;
  if (typeof rows !== "number" || !Number.isSafeInteger(rows) || (rows < 1 && rows !== -1))
    throw invalidRequest(`${request.name}: n must be -1 or a positive integer`);
  if (typeof result !== "number") throw invalidRequest(`${request.name}: qid must be a number`);
  return {
    rows: rows === -1 ? Number.POSITIVE_INFINITY : rows,
    result: result === -1 ? undefined : result,
  };
}
