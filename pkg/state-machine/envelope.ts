import { parseRequestId } from "../base/index.js";
import { ReplicationError } from "../replication/errors.js";
import { STORAGE_LIMITS } from "../storage/limits.js";

/** The header common to all commands, decoded from an entry's payload. `data` is not parsed. */
export interface Envelope {
  /** The idempotency key of the request; empty if the command is not deduplicated. */
  readonly requestId: string;
  /** The leader's wall clock when it accepted the command, in milliseconds; 0 if missing. */
  readonly timestampMs: number;
  /**
   * The command type as received, without validation. A `CommandType` if the command is
   * well-formed.
   */
  readonly type: unknown;
  readonly data: Buffer;
  /** The error to return if the payload is malformed. The command must then have no effect. */
  readonly refusal?: Refusal | undefined;
}

export interface Refusal {
  readonly code: ReplicationError["code"];
  readonly message: string;
}

export type Fields = { readonly [key: string]: unknown };

const NO_DATA = Buffer.alloc(0);

/**
 * Decodes the command header from a log entry's payload. Never throws: a malformed payload yields
 * an error result that is identical on every replica.
 */
export function decodeEnvelope(payload: Uint8Array): Envelope {
  const envelope = parseObject(asText(payload));
  if (envelope === undefined) return refused("", 0, invalid("the entry is not a JSON object"));
  const timestampMs = parseTimestamp(envelope.Timestamp);
  const requestId = envelope.RequestID ?? "";
  if (
    typeof requestId !== "string" ||
    (requestId !== "" && parseRequestId(requestId) === undefined)
  ) {
    return refused("", timestampMs, invalid("RequestID must be 1-128 printable characters"));
  }
  const data = decodeBase64(envelope.Data ?? "");
  if (data instanceof ReplicationError) return refused(requestId, timestampMs, data);
  return { requestId, timestampMs, type: envelope.Type, data };
}

/**
 * Parses a command's data as a JSON object.
 * @throws ReplicationError `INVALID` if the data is anything else
 */
export function toObject(data: Buffer): Fields {
  const object = parseObject(asText(data));
  if (object === undefined) throw invalid("the command's data is not a JSON object");
  return object;
}

export function asText(bytes: Uint8Array): string {
  const buffer = Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return buffer.toString("utf8");
}

export function invalid(message: string): ReplicationError {
  return new ReplicationError("INVALID", message);
}

/** The last timestamp that was parsed. Under load, consecutive entries mostly have the same one. */
let lastTimestamp = { text: "", ms: 0 };

function parseTimestamp(text: unknown): number {
  if (typeof text !== "string") return 0;
  if (text !== lastTimestamp.text) {
    const ms = Date.parse(text);
    lastTimestamp = { text, ms: Number.isNaN(ms) ? 0 : Math.max(ms, 0) };
  }
  return lastTimestamp.ms;
}

function decodeBase64(text: unknown): Buffer | ReplicationError {
  if (typeof text !== "string") return invalid("Data must be a base64 text");
  if (text.length > Math.ceil(STORAGE_LIMITS.commandBytesMax / 3) * 4) {
    return new ReplicationError("TOO_LARGE", "Data is larger than a command may be");
  }
  const data = Buffer.from(text, "base64");
  const padding = text.endsWith("==") ? 2 : text.endsWith("=") ? 1 : 0;
  if (text.length % 4 !== 0 || data.length !== (text.length / 4) * 3 - padding) {
    return invalid("Data must be padded base64");
  }
  return data;
}

function parseObject(text: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(text);
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    return isObject ? (value as Fields) : undefined;
  } catch {
    return undefined;
  }
}

function refused(requestId: string, timestampMs: number, problem: ReplicationError): Envelope {
  const refusal = { code: problem.code, message: problem.message };
  return { requestId, timestampMs, type: undefined, data: NO_DATA, refusal };
}
