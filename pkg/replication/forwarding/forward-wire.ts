import { isSafeCount, type JsonValue } from "../../base/index.ts";
import {
  applicationErrorsOf,
  ERROR_CODES,
  type ErrorData,
  fromErrorData,
  toErrorData,
} from "../errors.ts";
import type { WriteResult } from "../mode/tickets.ts";
import { type PackedPayloads, unpackPayloads } from "../payload.ts";
import {
  type ApplyResult,
  MessageType,
  type PeerMessage,
  type PeerPayload,
} from "../ports/index.ts";
import { DURABILITIES, type Durability } from "../replicator.ts";
import { badField, PayloadFields } from "../wire/index.ts";
import { UNDER_ENTITY_LOCKS } from "../write-routing.ts";
import type { ForwardedWrite, Link } from "./forwarder.ts";

/** Maximum number of writes in one forwarded message. */
export const FORWARDED_WRITES_MAX = 16_384;

/** The response to a message whose predecessor the leader has not accepted. Nothing was proposed. */
export const OUT_OF_ORDER_RESPONSE: PeerMessage = {
  type: MessageType.forwardResponse,
  payload: { answers: [], out_of_order: true },
};

export function isOutOfOrder({ payload }: PeerMessage): boolean {
  return Object(payload).out_of_order === true;
}

/** @throws ReplicationError `INVALID` naming the invalid field */
export function linkOf(payload: PeerPayload): Link | undefined {
  const { seq, after } = Object(payload);
  if (seq === undefined) return undefined;
  if (!isSafeCount(seq)) throw badField("forward.seq", "a sequence number");
  if (after === undefined || isSafeCount(after)) return { seq, after };
  throw badField("forward.after", "a sequence number");
}

/**
 * Encodes writes for the leader. For each write that requests a durability level, the wire field
 * `wants` holds a pair of its position in the message and that level. `claims` holds, for each write
 * with a claim, its position, the claim, and whether the write is a retry.
 * @param holdMs - how long the leader may keep the writes waiting outside its log
 */
export function forwardMessage(
  writes: readonly ForwardedWrite[],
  link?: Link,
  holdMs?: number,
): PeerMessage {
  const ends: number[] = [];
  const durabilities: [number, Durability][] = [];
  const claims: PeerPayload[] = [];
  let end = 0;
  for (const [at, { payload, durability, claim, isRetry = false }] of writes.entries()) {
    end += payload.length;
    ends.push(end);
    if (durability !== undefined) durabilities.push([at, durability]);
    if (claim !== undefined) claims.push([at, claim, isRetry]);
  }
  const data = new Uint8Array(end);
  for (const [at, { payload }] of writes.entries()) data.set(payload, at === 0 ? 0 : ends[at - 1]);
  const body: Record<string, PeerPayload> =
    durabilities.length === 0 ? { ends, data } : { ends, wants: durabilities, data };
  if (claims.length > 0) body.claims = claims;
  if (holdMs !== undefined) body.hold_ms = holdMs;
  if (link?.seq !== undefined) body.seq = link.seq;
  if (link?.after !== undefined) body.after = link.after;
  return { type: MessageType.forward, payload: body };
}

/**
 * Decodes the writes of a forwarded message.
 * @throws ReplicationError `INVALID` naming the invalid field
 */
export function forwardedWrites(payload: PeerPayload): ForwardedWrite[] {
  const fields = new PayloadFields(payload, "forward");
  const bytes = fields.bytes("data");
  const ends = fields.list("ends", FORWARDED_WRITES_MAX) as readonly number[];
  let before = 0;
  for (const end of ends) {
    if (!Number.isSafeInteger(end) || end <= before || end > bytes.length) {
      throw fields.bad("ends", "ascending payload end offsets within data");
    }
    before = end;
  }
  if (before !== bytes.length) throw fields.bad("ends", "a list that ends with the length of data");
  const packed: PackedPayloads = { bytes, ends: new Uint32Array(ends) };
  const writes: ForwardedWrite[] = unpackPayloads(packed).map((bytes) => ({ payload: bytes }));
  if (fields.value("wants") !== undefined) {
    for (const [at, durability] of readDurabilities(fields, writes.length)) {
      writes[at] = { ...(writes[at] as ForwardedWrite), durability };
    }
  }
  if (fields.value("claims") !== undefined) readClaims(fields, writes);
  return writes;
}

function readClaims(fields: PayloadFields, writes: ForwardedWrite[]): void {
  for (const item of fields.list("claims", writes.length)) {
    const [at, claim, isRetry] = Array.isArray(item) ? (item as readonly JsonValue[]) : [];
    if (!isSafeCount(at) || at >= writes.length || typeof isRetry !== "boolean") {
      throw fields.bad("claims", "triples of a write index, a claim and a flag");
    }
    // The wire has no ordering class. The leader needs only this one, which a lease implies.
    const routing = Object(claim).lease === undefined ? undefined : UNDER_ENTITY_LOCKS;
    writes[at] = { ...(writes[at] as ForwardedWrite), routing, claim, isRetry };
  }
}

function readDurabilities(fields: PayloadFields, count: number): (readonly [number, Durability])[] {
  return fields.list("wants", count).map((item) => {
    const [at, requested] = Array.isArray(item) ? (item as readonly PeerPayload[]) : [];
    const durability = DURABILITIES.find((level) => level === requested);
    if (durability === undefined || !isSafeCount(at) || at >= count) {
      throw fields.bad("wants", "pairs of a write index and a durability");
    }
    return [at, durability];
  });
}

export function encodeForwardResponse(results: readonly WriteResult[]): PeerMessage {
  const list = results.map((outcome) =>
    "refused" in outcome
      ? { error: toErrorData(outcome.refused) }
      : { result: outcome.result, term: outcome.term, durability: outcome.durability },
  );
  const payload = JSON.parse(JSON.stringify({ answers: list })) as PeerPayload;
  return { type: MessageType.forwardResponse, payload };
}

/**
 * Decodes the leader's results for forwarded writes.
 * @throws ReplicationError `INVALID` naming the invalid field
 */
export function decodeForwardResponse(message: PeerMessage): WriteResult[] {
  if (message.type !== MessageType.forwardResponse) throw badField("type", "forwardResponse");
  const list = new PayloadFields(message.payload, "forwardResponse").list(
    "answers",
    FORWARDED_WRITES_MAX,
  );
  return list.map((item, at) => decodeWriteResult(item, `forwardResponse.answers[${at}]`));
}

function decodeWriteResult(item: PeerPayload, where: string): WriteResult {
  const fields = new PayloadFields(item, where);
  if (fields.value("error") !== undefined) {
    const error = fields.fields("error");
    const code = error.oneOf("code", ERROR_CODES);
    const message = String(error.value("message") ?? "");
    const details = (error.value("details") ?? {}) as unknown as ErrorData["details"];
    return { refused: fromErrorData({ code, message, details }) };
  }
  const result = fields.fields("result");
  const index = result.index("index");
  const replayed = result.flag("replayed");
  const applied: ApplyResult = result.flag("ok")
    ? { index, replayed, ok: true, value: (result.value("value") ?? null) as JsonValue }
    : {
        index,
        replayed,
        ok: false,
        code: result.oneOf("code", ERROR_CODES),
        message: String(result.value("message") ?? ""),
        ...(result.value("applied") === true ? { applied: true } : {}),
        ...applicationErrorsOf(fields.value("result")),
      };
  const durability = fields.oneOf("durability", DURABILITIES);
  return { result: applied, term: fields.term("term"), durability };
}
