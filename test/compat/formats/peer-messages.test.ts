import { createHash, createHmac, subtle } from "node:crypto";
import { expect, it } from "vitest";
import { type NodeId, type RegionId, toLogIndex, toTerm } from "../../../pkg/base/index.ts";
import { callAdminCommand, handleAdminCommand } from "../../../pkg/replication/admin/admin-rpc.ts";
import {
  requestMessage,
  responseMessage,
  toRequest,
  toResponse,
  type WitnessRequest,
} from "../../../pkg/replication/arbiter/witness/messages.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import {
  decodeForwardResponse,
  encodeForwardResponse,
  forwardedWrites,
  forwardMessage,
} from "../../../pkg/replication/forwarding/forward-wire.ts";
import type { HaMessage } from "../../../pkg/replication/ha-standby/messages.ts";
import {
  toPeerMessage as encodeHaMessage,
  type HaSender,
  helloMessage,
  toHaMessage,
} from "../../../pkg/replication/ha-standby/wire/index.ts";
import type {
  ChangesMessage,
  ChangesResponse,
} from "../../../pkg/replication/multi-region/core/messages.ts";
import {
  readChangesFrame,
  readResponseFrame,
  toChangesFrame,
  toResponseFrame,
} from "../../../pkg/replication/multi-region/wire/index.ts";
import { EMPTY_ACK } from "../../../pkg/replication/peers/pending-requests.ts";
import { type Entry, MessageType, type PeerMessage } from "../../../pkg/replication/ports/index.ts";
import type { RaftMessage, VoteRefusal } from "../../../pkg/replication/raft/messages.ts";
import {
  toPeerMessage as encodeRaftMessage,
  toRaftMessage,
} from "../../../pkg/replication/raft/wire/index.ts";
import {
  REFUSALS,
  type SnapshotReply,
  type SnapshotRequest,
} from "../../../pkg/replication/snapshot/core/messages.ts";
import {
  replyFromPeer as decodeSnapshotReply,
  requestFromPeer as decodeSnapshotRequest,
  replyToPeer as encodeSnapshotReply,
  requestToPeer as encodeSnapshotRequest,
} from "../../../pkg/replication/snapshot/wire.ts";
import type {
  VerifyAnswers,
  VerifyQuery,
  VerifyRequest,
} from "../../../pkg/replication/verification/core/messages.ts";
import {
  replyFromPeer as decodeVerifyReply,
  requestFromPeer as decodeVerifyRequest,
  replyToPeer as encodeVerifyReply,
  requestToPeer as encodeVerifyRequest,
} from "../../../pkg/replication/verification/wire.ts";
import { FRAME_HEADER_BYTES } from "../../../pkg/transport/frame/frame-parser.ts";
import { decodeEnvelope, encodeFrame } from "../../../pkg/transport/index.ts";
import { SECRET, TransportSimulation } from "../../simulation/transport-simulation.ts";
import { type Cases, expectFixture, readFixture } from "./fixture.ts";

const [N1, N2] = ["n1", "n2"] as [NodeId, NodeId];
const [EU, US] = ["eu", "us"] as [RegionId, RegionId];
const [term, epoch] = [toTerm(4), toTerm(4)];
const position = { index: toLogIndex(9), term: toTerm(3) };
const bytes = (text: string) => new Uint8Array(Buffer.from(text));
const COMMAND = bytes(
  '{"Type":7,"Data":"AA==","Timestamp":"2026-01-02T03:04:05Z","RequestID":"r"}',
);
const ENTRIES: readonly Entry[] = [
  { index: toLogIndex(10), term, kind: "noop", payload: bytes("") },
  { index: toLogIndex(11), term, kind: "command", payload: COMMAND },
  { index: toLogIndex(12), term, kind: "level", payload: bytes('{"level":2}') },
  { index: toLogIndex(13), term, kind: "marker", payload: bytes('{"id":"m"}') },
  { index: toLogIndex(14), term, kind: "config", payload: bytes('{"voters":[]}') },
];

const frameBody = (message: PeerMessage) => encodeFrame(message).subarray(FRAME_HEADER_BYTES);

/** Makes a Buffer and a Uint8Array of the same bytes compare equal, and shows a Map's entries. */
const comparable = (value: unknown) =>
  JSON.parse(
    JSON.stringify(value, function (this: Record<string, unknown>, key, shown) {
      const raw = this[key];
      return raw instanceof Uint8Array || raw instanceof Map ? [...raw] : shown;
    }),
  );

/** Each value must encode to its pinned frame, and the pinned frame must decode to the value. */
function expectFrames<T>(
  fixture: string,
  values: Readonly<Record<string, T>>,
  encode: (value: T) => PeerMessage,
  decode: (message: PeerMessage, value: T) => T,
): void {
  const cases = Object.entries(values);
  expectFixture(
    fixture,
    Object.fromEntries(cases.map(([name, value]) => [name, frameBody(encode(value))])),
  );
  const frames = readFixture(fixture);
  for (const [name, value] of cases) {
    const { type, payload = null } = decodeEnvelope(frames.get(name) as Buffer);
    expect(comparable(decode({ type, payload }, value)), name).toEqual(comparable(value));
  }
}

it("Raft messages keep their bytes", () => {
  const refusals: readonly VoteRefusal[] = [
    "log_behind",
    "leader_active",
    "removed",
    "already_bootstrapped",
    "voted",
    "stale",
    "lost",
  ];
  const voteRequest = (preVote: boolean): RaftMessage => ({
    kind: "vote_request",
    term,
    forTerm: toTerm(5),
    preVote,
    transfer: !preVote,
    lastIndex: position.index,
    lastTerm: position.term,
    configIndex: toLogIndex(2),
  });
  const voteResponse = (preVote: boolean, refusal: VoteRefusal | null): RaftMessage => ({
    kind: "vote_response",
    term,
    forTerm: toTerm(5),
    preVote,
    granted: refusal === null,
    refusal,
    disk: "d1",
  });
  const [prevIndex, prevTerm, commit] = [position.index, position.term, toLogIndex(8)];
  const messages: Record<string, RaftMessage> = {
    "vote request": voteRequest(false),
    "pre-vote request": voteRequest(true),
    "vote granted": voteResponse(false, null),
    "pre-vote granted": voteResponse(true, null),
    ...Object.fromEntries(
      refusals.map((refusal, at) => [`vote refused ${at}`, voteResponse(false, refusal)]),
    ),
    append: { kind: "append", term, prevIndex, prevTerm, commit, entries: ENTRIES },
    "append accepted": {
      kind: "append_response",
      term,
      success: true,
      matchIndex: toLogIndex(14),
      disk: "d1",
    },
    "append rejected": {
      kind: "append_response",
      term,
      success: false,
      prevIndex,
      conflictIndex: toLogIndex(7),
      conflictTerm: toTerm(2),
      disk: "d1",
    },
    heartbeat: {
      kind: "heartbeat",
      term,
      prevIndex,
      prevTerm,
      commit,
      round: 6,
      at: 70,
      disk: "d2",
    },
    "heartbeat response": {
      kind: "heartbeat_response",
      term,
      round: 6,
      at: 70,
      matchIndex: toLogIndex(9),
      verified: toLogIndex(11),
      intact: true,
      diskFull: true,
      disk: "d1",
    },
    "read index": { kind: "read_index", term, id: 5 },
    "read index response": { kind: "read_index_response", term, id: 5, index: commit },
    "timeout now": { kind: "timeout_now", term },
    forget: { kind: "forget", term, configIndex: toLogIndex(2) },
  };
  expectFrames(
    "raft-messages",
    messages,
    (body) => encodeRaftMessage(body, { id: N1, address: "a:7688" }),
    (message) => toRaftMessage(N1, message),
  );
});

const HA_SENDER: HaSender = {
  id: N1,
  role: "standby",
  wallMs: 1_767_323_045_000,
  primaryLastIndex: 12,
};

it("primary and standby messages keep their bytes", () => {
  const [received, durable, commit] = [toLogIndex(11), toLogIndex(10), toLogIndex(8)];
  const [disk, last, forEpoch] = ["d1", position, toTerm(5)];
  const messages: Record<string, HaMessage> = {
    heartbeat: {
      kind: "heartbeat",
      epoch,
      at: 70,
      round: 6,
      last,
      commit,
      authority: true,
      inSync: false,
      disk,
      table: {
        base: { index: toLogIndex(1), term: toTerm(1) },
        runs: [{ first: toLogIndex(2), term: toTerm(3) }],
        last: last.index,
      },
    },
    "heartbeat response": {
      kind: "heartbeat_response",
      epoch,
      at: 70,
      round: 6,
      disk,
      aligned: true,
      received,
      durable,
      applied: commit,
      leasePromise: false,
      diskFull: true,
    },
    "WAL batch": { kind: "wal_batch", epoch, prev: position, entries: ENTRIES, commit },
    "WAL ack": { kind: "wal_ack", epoch, disk, aligned: true, received, durable, gapAt: commit },
    "position query": { kind: "position_query", epoch, id: 5 },
    "position response": { kind: "position_answer", epoch, id: 5, disk, last, primary: N2 },
    fence: { kind: "fence", epoch, candidate: N1, reason: "why" },
    "fence response": { kind: "fence_response", epoch, forEpoch, fenced: true, disk, last },
    promote: { kind: "promote", epoch, last, reason: "why" },
    "promote response": { kind: "promote_response", epoch, forEpoch, ready: true, reason: "why" },
  };
  expectFrames(
    "standby-messages",
    messages,
    (body) => encodeHaMessage(body, HA_SENDER),
    (message) => toHaMessage(N1, message),
  );
});

it("cross-region messages keep their bytes", () => {
  const [vector, missing] = [new Map([[EU, 3]]).set(US, 2), new Map([[US, 4]])];
  const format = { level: 2, newest: 3 };
  const changes: ChangesMessage = {
    from: EU,
    contains: vector,
    runs: [{ origin: EU, firstSeq: 3, texts: ["{}"] }],
  };
  expectFrames(
    "region-requests",
    { changes },
    (message) =>
      toChangesFrame(message, {
        agreement: { strategy: "manual", regions: [EU, US] },
        promotion: { region: US, epoch: 2 },
        format,
        survey: true,
      }),
    ({ payload }) => readChangesFrame(payload),
  );
  const responses: Record<string, ChangesResponse> = {
    accepted: { kind: "accepted", have: vector, learned: true },
    gap: { kind: "gap", have: vector, missing },
    "missing dependency": { kind: "missing_dependency", have: vector, missing },
    busy: { kind: "busy", have: vector },
    failed: { kind: "failed" },
    "not leader": { kind: "not_leader", leader: "a:7688" },
    "unknown region": { kind: "refused", reason: "stranger" },
    "lost region": { kind: "refused", reason: "lost" },
    "different settings": { kind: "refused", reason: "settings" },
  };
  expectFrames(
    "region-responses",
    responses,
    (response) => toResponseFrame(response, format),
    ({ payload }) => readResponseFrame(payload),
  );
});

it("snapshot transfer messages keep their bytes", () => {
  const id = "s1";
  const requests: Record<string, SnapshotRequest> = {
    offer: {
      kind: "offer",
      offer: { id, term, position, sizeBytes: 5, chunkBytes: 3, force: false, config: null },
    },
    chunk: { kind: "chunk", id, index: 1, crc: 22, runningCrc: 33, bytes: bytes("ab") },
    finish: { kind: "finish", id, sha256: "ab".repeat(32) },
    abort: { kind: "abort", id },
  };
  expectFrames("snapshot-requests", requests, encodeSnapshotRequest, decodeSnapshotRequest);
  const refused = REFUSALS.map((reason, at): [string, SnapshotReply] => [
    `refused ${at}`,
    { kind: "refuse", id, reason, term, index: position.index },
  ]);
  const responses: Record<string, SnapshotReply> = {
    ack: { kind: "ack", id, next: 2 },
    "resend after a gap": { kind: "resend", id, next: 2, reason: "gap" },
    "resend a corrupt chunk": { kind: "resend", id, next: 2, reason: "corrupt" },
    installing: { kind: "installing", id },
    installed: { kind: "installed", id },
    ...Object.fromEntries(refused),
  };
  expectFrames("snapshot-responses", responses, encodeSnapshotReply, decodeSnapshotReply);
});

it("verification messages keep their bytes", () => {
  const sums = new Array<number>(1024).fill(0);
  const sampleQuery: VerifyQuery & { kind: "sample" } = {
    kind: "sample",
    shards: [1],
    keysMax: 2,
    seed: 3,
  };
  const sample: VerifyAnswers["sample"] = [
    { shard: 1, count: 2, keys: [3], prefixHashes: [4], checksums: [5] },
  ];
  const exchanges: Record<string, [VerifyQuery, VerifyAnswers[keyof VerifyAnswers]]> = {
    digest: [
      { kind: "digest", sample: sampleQuery },
      { shards: sums, sample },
    ],
    sample: [sampleQuery, sample],
    sums: [{ kind: "sums" }, { sums, counts: sums }],
    buckets: [{ kind: "buckets", shards: [1] }, [sums]],
    keys: [{ kind: "keys", places: [1025], keysMax: 2 }, [{ key: "n:a", hash: 1, version: 2 }]],
    records: [{ kind: "records", keys: ["n:a"] }, [{ key: "n:a", value: null }]],
    commands: [{ kind: "commands", indexes: [7, 8] }, ["c", null]],
    progress: [{ kind: "progress" }, "running"],
    snapshot: [{ kind: "snapshot" }, true],
    end: [{ kind: "end", matchesMajority: true }, null],
  };
  const requests: Record<string, VerifyRequest> = {};
  const responses: Cases = {};
  for (const [name, [query, result]] of Object.entries(exchanges)) {
    requests[name] = { index: position.index, query };
    const message = encodeVerifyReply({
      status: "ready",
      applied: toLogIndex(11),
      quarantined: false,
      result,
    });
    expect(decodeVerifyReply(message, query)).toMatchObject({ result });
    responses[name] = frameBody(message).toString().replaceAll(sums.join(), "1024 zeros");
  }
  responses.unknown = frameBody(encodeVerifyReply({ status: "unknown", reason: "why" }));
  expectFrames("verify-requests", requests, encodeVerifyRequest, decodeVerifyRequest);
  expectFixture("verify-responses", responses);
});

it("forwarded writes keep their bytes", () => {
  expectFrames<Parameters<typeof forwardMessage>[0]>(
    "forward-requests",
    {
      "default durability": [{ payload: bytes("a") }],
      "requested durability": [
        { payload: bytes("a") },
        { payload: bytes("bc"), durability: "local" },
      ],
      claims: [
        { payload: bytes("a"), claim: 0, isRetry: false },
        { payload: bytes("b") },
        { payload: bytes("c"), claim: { owner: 1 }, isRetry: true },
      ],
    },
    forwardMessage,
    ({ payload }) => forwardedWrites(payload),
  );
  expectFrames<number>(
    "forward-deadlines",
    { "with a deadline": 600 },
    (holdMs) => forwardMessage([{ payload: bytes("a") }], undefined, holdMs),
    ({ payload }) => payload.hold_ms,
  );
  const { index } = position;
  expectFrames<Parameters<typeof encodeForwardResponse>[0]>(
    "forward-responses",
    {
      applied: [
        { result: { index, replayed: true, ok: true, value: [] }, term, durability: "local" },
      ],
      rejected: [
        {
          result: {
            index,
            replayed: false,
            ok: false,
            code: "CONFLICT",
            message: "why",
            applied: true,
          },
          term,
          durability: "local",
        },
      ],
      "not appended": [{ refused: new ReplicationError("NOT_LEADER", "why", { hint: "retry" }) }],
    },
    encodeForwardResponse,
    decodeForwardResponse,
  );
});

it("witness messages keep their bytes", () => {
  const record = { epoch, holder: N1, inSync: [N2], held: true };
  const requests: Record<string, WitnessRequest> = {
    acquire: {
      kind: "acquire",
      candidate: N1,
      epoch,
      inSync: [N2],
      ttlMs: 900,
      force: false,
      ifEpoch: toTerm(3),
      ifInSync: [N1],
    },
    renew: { kind: "renew", holder: N1, epoch, ttlMs: 900 },
    "in sync": { kind: "in_sync", holder: N1, epoch, inSync: [N2] },
    release: { kind: "release", holder: N1, epoch },
    read: { kind: "read" },
    wait: { kind: "wait", known: record, waitMs: 500 },
  };
  expectFrames("witness-requests", requests, requestMessage, toRequest);
  expectFrames("witness-responses", { granted: { ok: true, record } }, responseMessage, toResponse);
});

it("admin commands and control messages keep their bytes", async () => {
  const frames: Cases = {
    acknowledgement: frameBody(EMPTY_ACK),
    "standby hello": frameBody(helloMessage(HA_SENDER, 9)),
  };
  const outcomes = {
    result: { a: 1 },
    error: new ReplicationError("INVALID", "why", { field: "f" }),
  };
  for (const [name, outcome] of Object.entries(outcomes)) {
    await callAdminCommand("n2", { action: "act", args: { b: 2 } }, async (request) => {
      const response = await handleAdminCommand(request, async () => outcome);
      frames["admin command"] = frameBody(request);
      frames[`admin ${name}`] = frameBody(response);
      return response;
    });
  }
  expectFixture("control-messages", frames);
});

const SECRETS = [
  ["with-a-secret", SECRET],
  ["without-a-secret", undefined],
] as const;

/** The nodes n1 and n2, and what each has written. n2 listens, and fails every request. */
async function recordedNodes(secret: Uint8Array | undefined) {
  const world = new TransportSimulation();
  const written = { n1: [] as Buffer[], n2: [] as Buffer[] };
  const node = (name: "n1" | "n2") => {
    const network = world.tapped(name, (bytes, stream) => {
      if (stream === 0) written[name].push(Buffer.from(bytes));
      return bytes;
    });
    // Constant nonces make the proofs and the keys reproducible.
    const random = Object.create(world.random, {
      bytes: { value: (count: number) => new Uint8Array(count).fill(name.charCodeAt(1)) },
    });
    const format = { current: { level: 2, newest: 3 } };
    return world.node(name, { network, random, format, secret, insecure: secret === undefined });
  };
  await world.run(node("n2").listen(() => Promise.reject(new ReplicationError("INVALID", "why"))));
  return { world, written, node };
}

it.each(SECRETS)("the handshake, errors and pings keep their bytes %s", async (title, secret) => {
  const { world, written, node } = await recordedNodes(secret);
  const connection = node("n1").connect({ id: N2, address: "n2:7688" });
  const request = { type: MessageType.fullSync, payload: { epoch, min_index: 9 } };
  const call = connection.call(request, { timeoutMs: 1_000, priority: "urgent" });
  await expect(world.run(call)).rejects.toThrow("why");
  await world.time.advance(3_000);
  await world.end();
  const frames: Cases = {};
  for (const [name, writes] of Object.entries(written))
    for (const [at, step] of ["hello", "proof", "call", "ping"].entries())
      frames[`${name} ${step}`] = writes[at] as Buffer;
  expectFixture(`handshake-level-14-${title}`, frames);
});

it("TR-59 the pinned records decrypt as the manual specifies", async () => {
  const pinned = readFixture("handshake-level-14-with-a-secret");
  const body = (name: string) => (pinned.get(name) as Buffer).subarray(4);
  const sha256 = (...parts: Buffer[]) => createHash("sha256").update(Buffer.concat(parts)).digest();
  const transcript = sha256(sha256(body("n1 hello")), body("n2 hello"));
  const hmac = createHmac("sha256", SECRET).update("nornic transport 1 dial key\n");
  const raw = hmac.update(transcript).digest();
  const key = await subtle.importKey("raw", raw, "AES-GCM", false, ["decrypt"]);
  const iv = Buffer.from("000000000000000000000001", "hex");
  const text = await subtle.decrypt({ name: "AES-GCM", iv }, key, body("n1 ping"));
  expect(Buffer.from(text).subarray(4).toString()).toBe('{"t":24,"p":null}');
});

it("message types keep their codes", () => {
  expect(Object.values(MessageType)).toEqual(Array.from({ length: 54 }, (_, at) => at + 1));
});
