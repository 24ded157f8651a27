import { isSafeCount, renameKeys } from "../../base/index.ts";
import {
  type ContentResults,
  MessageType,
  type PeerMessage,
  type PeerPayload,
} from "../ports/index.ts";
import { PayloadFields } from "../wire/index.ts";
import { VERIFY_LIMITS } from "./core/limits.ts";
import type {
  Marker,
  VerifyAnswers,
  VerifyQuery,
  VerifyReply,
  VerifyRequest,
} from "./core/messages.ts";
import { type Evidence, RANGES_MAX } from "./core/review.ts";

const { shards, sampleKeysMax, keysMax, narrowMax } = VERIFY_LIMITS;
/** A key is the record type followed by an id, or by a label and a property name. */
const KEY_CHARS_MAX = 1_024;
const COMMANDS_MAX = 4 * keysMax;

export function encodeMarker(marker: Marker): Uint8Array {
  const stored = renameKeys(marker, { action: "ask" });
  return new Uint8Array(Buffer.from(JSON.stringify(stored), "utf8"));
}

/**
 * Decodes the payload of a marker.
 * @returns undefined for a marker that this release does not understand
 */
export function decodeMarker(payload: Uint8Array): Marker | undefined {
  try {
    const fields = new PayloadFields(JSON.parse(Buffer.from(payload).toString("utf8")), "marker");
    const id = fields.text("id", 256);
    const action = fields.oneOf("ask", ["compare", "repair", "sync"] as const);
    if (action === "compare") return { id, action };
    const node = fields.nodeId("node");
    if (action === "sync")
      return {
        id,
        action,
        node,
        source: fields.nodeId("source"),
        ...(fields.value("chosen") === true && { chosen: true }),
        ...(fields.value("checked") === true && { checked: true }),
        ...(fields.value("overruled") === true && { overruled: true }),
      };
    return { id, action, node, keys: toKeys(fields, "keys", VERIFY_LIMITS.repairKeysMax) };
  } catch {
    return undefined;
  }
}

export function requestToPeer({ index, query }: VerifyRequest): PeerMessage {
  return { type: MessageType.verify, payload: { index, query: encodeQuery(query) } };
}

function encodeQuery(query: VerifyQuery): PeerPayload {
  if (query.kind === "end") {
    const { matchesMajority, ...rest } = query;
    return { ...rest, proven: matchesMajority };
  }
  if (query.kind === "snapshot") return { kind: "copy" };
  return query as never as PeerPayload;
}

/**
 * Decodes and validates a verification request.
 * @throws ReplicationError `INVALID` naming the invalid field
 */
export function requestFromPeer({ payload }: PeerMessage): VerifyRequest {
  const fields = new PayloadFields(payload, "verify");
  return { index: fields.index("index"), query: toQuery(fields.fields("query")) };
}

function toQuery(fields: PayloadFields): VerifyQuery {
  const kind = fields.oneOf("kind", KINDS);
  switch (kind) {
    case "sums":
    case "outcomes":
    case "replay":
    case "progress":
      return { kind };
    case "copy":
      return { kind: "snapshot" };
    case "end":
      return {
        kind,
        matchesMajority: fields.flag("proven"),
        ...(fields.value("verified") === true && { verified: true }),
        ...(fields.value("rejected") !== undefined && { rejected: fields.count("rejected") }),
        ...(fields.value("unconfirmed") !== undefined && {
          diverged: toKeys(fields, "diverged", keysMax),
          unconfirmed: toKeys(fields, "unconfirmed", keysMax),
        }),
      };
    case "digest": {
      if (fields.value("sample") === null) return { kind, sample: null };
      return { kind, sample: toSampleQuery(fields.fields("sample")) };
    }
    case "sample":
      return toSampleQuery(fields);
    case "buckets":
      return { kind, shards: toCounts(fields, "shards", narrowMax, shards) };
    case "keys":
      return {
        kind,
        places: toCounts(fields, "places", narrowMax, shards * shards),
        keysMax: Math.min(fields.count("keysMax"), keysMax),
      };
    case "records":
      return { kind, keys: toKeys(fields, "keys", VERIFY_LIMITS.repairKeysMax) };
    default:
      return { kind, indexes: toCounts(fields, "indexes", COMMANDS_MAX) };
  }
}

const KINDS = [
  "digest",
  "sample",
  "sums",
  "buckets",
  "keys",
  "records",
  "commands",
  "progress",
  "copy",
  "outcomes",
  "replay",
  "end",
] as const satisfies readonly (keyof VerifyAnswers | "copy")[];

function toSampleQuery(fields: PayloadFields) {
  return {
    kind: "sample" as const,
    shards: toCounts(fields, "shards", shards, shards),
    keysMax: Math.min(fields.count("keysMax"), sampleKeysMax),
    seed: fields.count("seed"),
  };
}

export function replyToPeer(reply: VerifyReply): PeerMessage {
  return { type: MessageType.verifyResponse, payload: reply as never as PeerPayload };
}

/**
 * Decodes and validates a verification response.
 * @throws ReplicationError `INVALID` naming the invalid field
 */
export function replyFromPeer<Kind extends keyof VerifyAnswers>(
  { payload }: PeerMessage,
  query: VerifyQuery & { readonly kind: Kind },
): VerifyReply<Kind> {
  const fields = new PayloadFields(payload, "verifyResponse");
  const status = fields.oneOf("status", ["ready", "unknown"] as const);
  if (status === "unknown") return { status, reason: String(fields.value("reason")) };
  const failure = fields.value("failure");
  return {
    status,
    applied: fields.index("applied"),
    quarantined: fields.flag("quarantined"),
    result: toResult(fields, query) as VerifyAnswers[Kind],
    ...(typeof failure === "string" && { failure }),
    ...(fields.value("overruled") === true && { overruled: true }),
  };
}

function toResult(fields: PayloadFields, query: VerifyQuery): VerifyAnswers[keyof VerifyAnswers] {
  switch (query.kind) {
    case "snapshot":
      return fields.flag("result");
    case "progress":
      return fields.oneOf("result", ["running", "done", "failed"] as const);
    case "end":
      return null;
    case "outcomes":
      return toEvidence(fields.fields("result"));
    case "replay": {
      if (fields.value("result") === null) return null;
      const result = fields.fields("result");
      return { shards: toChecksums(result, "shards"), isConclusive: result.flag("isConclusive") };
    }
    case "sums": {
      const result = fields.fields("result");
      return { sums: toChecksums(result, "sums"), counts: toChecksums(result, "counts") };
    }
    case "digest": {
      const result = fields.fields("result");
      const sample = result.value("sample") === null ? null : toSamples(result, "sample");
      return { shards: toChecksums(result, "shards"), sample };
    }
    case "sample":
      return toSamples(fields, "result");
    case "buckets":
      return fields.list("result", query.shards.length).map((sums) => parseChecksums(fields, sums));
    case "keys":
      return fields.value("result") === null ? null : toContentKeys(fields);
    case "records":
      return fields.list("result", query.keys.length).map((item) => {
        const record = new PayloadFields(item, "verifyResponse.result");
        return { key: toKey(record, record.value("key")), value: record.json("value") };
      });
    default:
      return fields.list("result", query.indexes.length).map((text) => {
        if (text === null || (typeof text === "string" && text.length <= 256)) return text;
        throw fields.bad("result", "a list of strings and nulls");
      });
  }
}

function toEvidence(fields: PayloadFields): Evidence {
  return {
    hasAcknowledged: fields.flag("hasAcknowledged"),
    acknowledged: toCounts(fields, "acknowledged", 2 * RANGES_MAX),
    rejected: toCounts(fields, "rejected", 2 * RANGES_MAX),
    hasReplayed: fields.flag("hasReplayed"),
    awaitsVersion: fields.flag("awaitsVersion"),
    ...(fields.value("engine") !== undefined && { engine: fields.text("engine", 256) }),
  };
}

function toContentKeys(fields: PayloadFields): ContentResults["keys"] {
  return fields.list("result", keysMax).map((item) => {
    const one = new PayloadFields(item, "verifyResponse.result");
    const key = toKey(one, one.value("key"));
    return { key, hash: one.count("hash"), version: one.count("version") };
  });
}

function toSamples(fields: PayloadFields, name: string): ContentResults["sample"] {
  return fields.list(name, shards).map((item) => {
    const one = new PayloadFields(item, `verifyResponse.${name}`);
    return {
      shard: one.count("shard"),
      count: one.count("count"),
      keys: toCounts(one, "keys", sampleKeysMax),
      prefixHashes: toCounts(one, "prefixHashes", sampleKeysMax),
      checksums: toCounts(one, "checksums", sampleKeysMax),
    };
  });
}

function toChecksums(fields: PayloadFields, name: string): readonly number[] {
  return parseChecksums(fields, fields.value(name));
}

function parseChecksums(fields: PayloadFields, value: PeerPayload | undefined): readonly number[] {
  if (Array.isArray(value) && value.length === shards && value.every(isSafeCount)) return value;
  throw fields.bad("result", `${shards} non-negative integers`);
}

function toCounts(
  fields: PayloadFields,
  name: string,
  itemsMax: number,
  below = 2 ** 53,
): readonly number[] {
  const list = fields.list(name, itemsMax);
  if (list.every((item) => isSafeCount(item) && item < below)) return list as readonly number[];
  throw fields.bad(name, `integers from 0 to ${below - 1}`);
}

function toKeys(fields: PayloadFields, name: string, itemsMax: number): readonly string[] {
  return fields.list(name, itemsMax).map((item) => toKey(fields, item));
}

function toKey(fields: PayloadFields, value: PeerPayload | undefined): string {
  if (typeof value === "string" && value.length <= KEY_CHARS_MAX) return value;
  throw fields.bad("keys", `strings of at most ${KEY_CHARS_MAX} characters`);
}

/** Ends the id of a full comparison's marker. */
export const FULL_SUFFIX = "f";
