import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type NodeId, toLogIndex } from "../../base/index.ts";
import { decodeEnvelope, encodeFrame } from "../../transport/index.ts";
import { ReplicationError } from "../errors.ts";
import { MessageType, type PeerMessage, type PeerPayload } from "../ports/index.ts";
import { VERIFY_LIMITS } from "./core/limits.ts";
import type { Marker, VerifyQuery, VerifyReply } from "./core/messages.ts";
import {
  decodeMarker,
  encodeMarker,
  replyFromPeer,
  replyToPeer,
  requestFromPeer,
  requestToPeer,
} from "./wire.ts";

function cross(message: PeerMessage): PeerMessage {
  const { type, payload } = decodeEnvelope(encodeFrame(message).subarray(4));
  return { type, payload: payload ?? null };
}

const count = fc.nat(2 ** 48 - 1);
const shard = fc.nat(VERIFY_LIMITS.shards - 1);
const key = fc.string({ unit: "grapheme", maxLength: 100 });
const sums = fc.array(count, { minLength: 1_024, maxLength: 1_024 });
const few = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 10 });

const sampleQuery = fc.record({
  kind: fc.constant("sample" as const),
  shards: few(shard),
  keysMax: fc.nat(VERIFY_LIMITS.sampleKeysMax),
  seed: fc.maxSafeNat(),
});
const query: fc.Arbitrary<VerifyQuery> = fc.oneof(
  fc.constant({ kind: "sums" as const }),
  fc.constant({ kind: "progress" as const }),
  fc.constant({ kind: "snapshot" as const }),
  fc.record({ kind: fc.constant("end" as const), matchesMajority: fc.boolean() }),
  fc.record({
    kind: fc.constant("digest" as const),
    sample: fc.oneof(fc.constant(null), sampleQuery),
  }),
  sampleQuery,
  fc.record({ kind: fc.constant("buckets" as const), shards: few(shard) }),
  fc.record({
    kind: fc.constant("keys" as const),
    places: few(fc.nat(2 ** 20 - 1)),
    keysMax: fc.nat(VERIFY_LIMITS.keysMax),
  }),
  fc.record({ kind: fc.constant("records" as const), keys: few(key) }),
  fc.record({ kind: fc.constant("commands" as const), indexes: few(fc.maxSafeNat()) }),
);

const sample = fc.record({
  shard,
  count,
  keys: few(count),
  prefixHashes: few(count),
  checksums: few(count),
});
const answer = fc.oneof(
  fc.tuple(fc.constant("snapshot" as const), fc.boolean()),
  fc.tuple(fc.constant("progress" as const), fc.constantFrom("running", "done", "failed")),
  fc.tuple(fc.constant("sums" as const), fc.record({ sums, counts: sums })),
  fc.tuple(
    fc.constant("digest" as const),
    fc.record({ shards: sums, sample: fc.oneof(fc.constant(null), few(sample)) }),
  ),
  fc.tuple(
    fc.constant("keys" as const),
    fc.oneof(fc.constant(null), few(fc.record({ key, hash: count, version: fc.maxSafeNat() }))),
  ),
  fc.tuple(
    fc.constant("records" as const),
    few(fc.record({ key, value: fc.oneof(fc.constant(null), fc.record({ id: key })) })),
  ),
);

describe("verification messages", () => {
  test("queries round-trip", async () => {
    await fc.assert(
      fc.property(fc.nat().map(toLogIndex), query, (index, asked) => {
        const message = cross(requestToPeer({ index, query: asked }));
        expect(message.type).toBe(MessageType.verify);
        expect(requestFromPeer(message)).toEqual({ index, query: asked });
      }),
      { numRuns: 200 },
    );
  });

  test("responses round-trip", async () => {
    await fc.assert(
      fc.property(answer, fc.boolean(), ([kind, result], quarantined) => {
        const reply = {
          status: "ready",
          applied: toLogIndex(7),
          quarantined,
          result,
        } as VerifyReply;
        const asked = { kind, keys: Array(10).fill("") } as never as VerifyQuery;
        expect(replyFromPeer(cross(replyToPeer(reply)), asked)).toEqual(reply);
      }),
      { numRuns: 100 },
    );
    const unknown = { status: "unknown", reason: "it is late" } as const;
    expect(replyFromPeer(cross(replyToPeer(unknown)), { kind: "sums" })).toEqual(unknown);
  });

  const refusal = (run: () => unknown) => {
    try {
      run();
    } catch (error) {
      if (error instanceof ReplicationError) return error.details.field;
      throw error;
    }
    return undefined;
  };
  const ask = (asked: PeerPayload) =>
    refusal(() => requestFromPeer({ type: 32, payload: { index: 1, query: asked } }));

  test.each<readonly [string, PeerPayload, string]>([
    ["no query", null, "verify.query"],
    ["an unknown kind", { kind: "drop" }, "verify.query.kind"],
    ["an invalid shard", { kind: "buckets", shards: [1_024] }, "verify.query.shards"],
    ["too many shards", { kind: "buckets", shards: Array(11).fill(1) }, "verify.query.shards"],
    ["keys that are not strings", { kind: "records", keys: [1] }, "verify.query.keys"],
    ["too many keys", { kind: "records", keys: Array(11).fill("n:a") }, "verify.query.keys"],
    [
      "a sample without a seed",
      { kind: "digest", sample: { kind: "sample", shards: [], keysMax: 1 } },
      "verify.query.sample.seed",
    ],
  ])("a query with %s is refused with the field's name", (_what, asked, field) => {
    expect(ask(asked)).toBe(field);
  });

  const responseError = (kind: string, result: PeerPayload) =>
    refusal(() =>
      replyFromPeer(
        { type: 33, payload: { status: "ready", applied: 1, quarantined: false, result } },
        { kind, keys: [], shards: [1], indexes: [1] } as never as VerifyQuery,
      ),
    );

  test.each<readonly [string, PeerPayload, string]>([
    ["sums", { sums: [1], counts: [] }, "verifyResponse.result.result"],
    ["buckets", [[1, 2]], "verifyResponse.result"],
    ["progress", "well", "verifyResponse.result"],
    ["commands", [5], "verifyResponse.result"],
    ["keys", [{ key: "n:a", hash: -1, version: 1 }], "verifyResponse.result.hash"],
  ])("an invalid response to %s is refused", (kind, result, field) => {
    expect(responseError(kind, result)).toBe(field);
  });

  test("markers round-trip, and an unknown marker is ignored", () => {
    const node = "n1" as NodeId;
    const markers: Marker[] = [
      { id: "m", action: "compare" },
      { id: "m", action: "repair", node, keys: ["n:ä", "i:L\0p"] },
      { id: "m", action: "sync", node, source: "n2" as NodeId },
    ];
    for (const marker of markers) expect(decodeMarker(encodeMarker(marker))).toEqual(marker);
    const texts = ["", "{", "null", "[]", '{"id":"m","ask":"explode"}', '{"id":"m","ask":"sync"}'];
    for (const text of texts) expect(decodeMarker(Buffer.from(text))).toBeUndefined();
  });
});
