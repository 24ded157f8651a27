import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { VECTORS } from "../../../test/support/codec-vectors.ts";
import { FRAME_HEADER_BYTES, writeFrameHeader } from "../frame/frame-parser.ts";
import { CodecError } from "./codec-error.ts";
import { MessageType } from "./codes.ts";
import { decodeCommand, encodeCommand } from "./command.ts";
import { decodeEnvelope, type Envelope, encodeFrame } from "./envelope.ts";
import type { AppendEntries, Heartbeat, WALBatch } from "./messages.ts";

const json = (text: string) => Buffer.from(text);
const decode = (text: string) => decodeEnvelope(json(text));
const bodyOf = (message: Envelope) => encodeFrame(message).subarray(FRAME_HEADER_BYTES);
const HELD_BACK = /uint64_max|extremes|denied_with_node_id/;

function frameOf(message: Envelope): string {
  const frame = encodeFrame(message);
  writeFrameHeader(frame, frame.length - FRAME_HEADER_BYTES);
  return frame.toString("hex");
}

function refusal(text: string | Uint8Array): CodecError {
  try {
    decodeEnvelope(typeof text === "string" ? json(text) : text);
  } catch (error) {
    expect(error).toBeInstanceOf(CodecError);
    return error as CodecError;
  }
  return expect.unreachable("the frame was accepted");
}

function command(size: number, type = 1) {
  return encodeCommand({
    type,
    data: new Uint8Array(size).fill(171),
    timestamp: "2025-12-31T16:09:17.123456789Z",
    requestId: "req-1",
  });
}

function message(entries: AppendEntries["entries"]) {
  return {
    term: 1,
    leader_id: "é<",
    leader_addr: "",
    prev_log_index: 0,
    prev_log_term: 0,
    entries,
    leader_commit: 0,
  };
}

describe("codec against captured frames", () => {
  it.each(VECTORS)("%s round-trips to the same bytes", (_, hex) => {
    const body = Buffer.from(hex, "hex").subarray(FRAME_HEADER_BYTES);
    expect(frameOf(decodeEnvelope(body, "exact"))).toBe(hex);
  });

  it.each(VECTORS)(
    "TR-5 %s: rejects unsafe integers by field name, and otherwise decodes the same (FC-138)",
    (name, hex) => {
      const body = Buffer.from(hex, "hex").subarray(FRAME_HEADER_BYTES);
      if (!HELD_BACK.test(name)) {
        expect(frameOf(decodeEnvelope(body))).toBe(hex);
        return;
      }
      const error = refusal(body);
      expect(error.code).toBe("UNSAFE_INTEGER");
      expect(error.message).toContain(error.field);
      expect(error.field).toMatch(/^[a-zA-Z]+\.[a-zA-Z_.]+$/);
    },
  );

  it("there are 56 captured frames", () => expect(VECTORS).toHaveLength(56));

  it("a non-canonical encoding of a captured frame decodes to the same message", () => {
    for (const [name, hex] of VECTORS) {
      const body = Buffer.from(hex, "hex").subarray(FRAME_HEADER_BYTES);
      const loose = Buffer.concat([json(" "), body.subarray(0, -1), json(' ,"zz":[1]}\n')]);
      expect(decodeEnvelope(loose, "exact"), name).toEqual(decodeEnvelope(body, "exact"));
    }
  });
});

describe("lenient parsing of codes 1-18", () => {
  it("keys are case-insensitive, unknown keys are skipped and the last duplicate wins", () => {
    const text = '{"P":{"VOTER_ID":"a","zz":{"k":[]},"term":1,"Term":2,"voter_id":"b"},"T":2}';
    expect(decode(text)).toEqual({
      type: 2,
      payload: { term: 2, vote_granted: false, voter_id: "b" },
    });
  });

  it("null and missing fields are zero, and nil and empty lists stay distinct", () => {
    expect(decode('{"t":1,"p":{"term":null}}').payload).toEqual({
      term: 0,
      candidate_id: "",
      last_log_index: 0,
      last_log_term: 0,
    });
    expect(decode('{"t":5,"p":null}').payload).toBe(null);
    expect(decode('{"t":5,"p":[]}').payload).toEqual([]);
    expect(decode("null")).toEqual({ type: 0 });
    expect(decode("{}")).toEqual({ type: 0 });
  });

  it("invalid UTF-8 and lone surrogates become U+FFFD", () => {
    const body = Buffer.concat([
      json('{"t":11,"p":{"Reason":"a'),
      Buffer.of(0xff),
      json('b\\ud800"}}'),
    ]);
    expect(decodeEnvelope(body).payload).toEqual({ Reason: "a\ufffdb\ufffd" });
  });

  it("canonicalizes data given as numbers or with line breaks, and a padded timestamp", () => {
    const text =
      '{"t":5,"p":[{"Position":1,"Timestamp":2,"Command":{"RequestID":"r","Data":[1,2],' +
      '"Type":1,"Timestamp":"2025-01-02T03:04:05.1200Z"}}]}';
    const entry = (decode(text).payload as NonNullable<WALBatch>)[0];
    expect(Buffer.from(entry?.Command ?? []).toString()).toBe(
      '{"Type":1,"Data":"AQI=","Timestamp":"2025-01-02T03:04:05.12Z","RequestID":"r"}',
    );
  });

  it.each([
    ["an empty frame body", " "],
    ["a byte order mark", '\ufeff{"t":1}'],
    ["two objects", '{"t":1}{"t":1}'],
    ["an array", "[1]"],
    ["a node id that is no string", '{"t":1,"n":1}'],
    ["a type beyond a byte", '{"t":256}'],
    ["a negative type", '{"t":-1}'],
    ["a quoted term", '{"t":1,"p":{"term":"1"}}'],
    ["a negative term", '{"t":1,"p":{"term":-1}}'],
    ["entries that are an object", '{"t":3,"p":{"entries":{}}}'],
    ["data without padding", '{"t":5,"p":[{"Command":{"Data":"AQI"}}]}'],
    ["data in the URL alphabet", '{"t":5,"p":[{"Command":{"Data":"_-=="}}]}'],
    ["a time without offset", '{"t":5,"p":[{"Command":{"Timestamp":"2025-01-02T03:04:05"}}]}'],
    ["the 30th of February", '{"t":5,"p":[{"Command":{"Timestamp":"2025-02-30T03:04:05Z"}}]}'],
    ["a command type beyond a byte", '{"t":5,"p":[{"Command":{"Type":256}}]}'],
  ])("%s is refused (FC-140)", (_, text) => {
    expect(["MALFORMED", "WRONG_SHAPE"]).toContain(refusal(text).code);
  });
});

describe("nanoseconds", () => {
  it("round-trips every 64-bit timestamp (FC-138)", async () => {
    await fc.assert(
      fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), (ns) => {
        const heartbeat = { NodeID: "a", Role: "primary", WALPosition: 1, Timestamp: String(ns) };
        const body = bodyOf({ type: MessageType.heartbeat, payload: heartbeat });
        expect(body.includes(`"Timestamp":${ns}}`)).toBe(true);
        expect((decodeEnvelope(body).payload as Heartbeat).Timestamp).toBe(String(ns));
        const batch: WALBatch = [{ Position: 1, Timestamp: String(ns), Command: null }];
        const wal = bodyOf({ type: MessageType.walBatch, payload: batch });
        expect(decodeEnvelope(wal).payload).toEqual(batch);
      }),
    );
  });

  it("a number beyond 64 bits is refused", () => {
    expect(refusal('{"t":7,"p":{"Timestamp":9223372036854775808}}').field).toBe(
      "heartbeat.Timestamp",
    );
  });
});

describe("canonical messages", () => {
  const count = fc.oneof(fc.nat(1_000), fc.maxSafeNat());
  const text = fc.oneof(fc.constant("n-1"), fc.string({ unit: "grapheme" }), fc.string());
  const response = fc.record(
    {
      term: count,
      success: fc.boolean(),
      match_index: count,
      conflict_term: count,
      responder_id: text,
      x: fc.record({ round: count, disk: fc.option(text), full: fc.boolean() }),
    },
    { requiredKeys: ["term", "success", "match_index", "responder_id"] },
  );
  const type = MessageType.appendEntriesResponse;

  it("TR-9 round-trip unchanged", async () => {
    await fc.assert(
      fc.property(response, count, (payload, id) => {
        expect(decodeEnvelope(bodyOf({ type, id, payload }))).toEqual({ type, id, payload });
      }),
    );
  });

  const outcome = (body: Uint8Array) => {
    try {
      return decodeEnvelope(body);
    } catch (error) {
      if (error instanceof CodecError) return "refused";
      throw error;
    }
  };

  it("validate every byte of a command that repeats the previous one's timestamp", () => {
    const entries = [1, 2].map((index) => ({ index, term: 1, command: command(28) }));
    const intact = bodyOf({ type: MessageType.appendEntries, payload: message(entries) });
    for (let at = intact.lastIndexOf('{"Type"'); at < intact.length; at += 1) {
      const body = Buffer.from(intact).fill("!", at, at + 1);
      expect(outcome(body)).toEqual(outcome(Buffer.concat([json(" "), body])));
    }
  });

  it("with a corrupt byte, decode or fail the same on the fast and the slow path", async () => {
    const wrong = fc.constantFrom(...json('"\\{},:-.0e9 T'));
    const property = fc.property(response, fc.nat(), wrong, (payload, at, byte) => {
      const body = bodyOf({ type, payload });
      body[at % body.length] = byte;
      // A leading space forces the slow path.
      expect(outcome(body)).toEqual(outcome(Buffer.concat([json(" "), body])));
    });
    await fc.assert(property, { numRuns: 2_000 });
  });
});

describe("commands as bytes", () => {
  it("TR-9 passes an encoded command through unchanged, and re-encoding gives the same bytes", async () => {
    const sizes = fc.array(fc.record({ bytes: fc.uint8Array({ maxLength: 60 }), id: fc.string() }));
    await fc.assert(
      fc.property(sizes, (list) => {
        const commands = list.map(({ bytes, id }) =>
          encodeCommand({ type: 8, data: bytes, timestamp: "2025-01-02T03:04:05Z", requestId: id }),
        );
        const entries = commands.map((c, i) => ({ index: i + 1, term: 1, command: c }));
        const decoded = decodeEnvelope(bodyOf({ type: 3, id: 9, payload: message(entries) }));
        const got = (decoded.payload as AppendEntries).entries ?? [];
        expect(got.map((e) => Buffer.from(e?.command ?? []).toString())).toEqual(
          commands.map((c) => Buffer.from(c).toString()),
        );
        for (const c of commands)
          expect(Buffer.from(encodeCommand(decodeCommand(c)))).toEqual(Buffer.from(c));
      }),
    );
  });

  it("TR-9 round-trips entries with a kind, and the extension field", () => {
    const entries = [
      { index: 1, term: 1, kind: "noop", command: null },
      { index: 2, term: 1, kind: "config", command: new Uint8Array(json('{"voters":["a"]}')) },
    ];
    const payload = { ...message(entries), x: { group: 0 } };
    const decoded = decodeEnvelope(bodyOf({ type: 3, payload })).payload;
    expect(decoded).toEqual(payload);
    const wal = [
      { Position: 1, Timestamp: "5", Term: 3, Kind: "noop", x: { epoch: 3 }, Command: null },
      { Position: 2, Timestamp: "5", Term: 3, Kind: "marker", Command: json('{"id":"m"}') },
      { Position: 3, Timestamp: "5", Term: 3, x: { of: ["}"] }, Command: command(3) },
    ];
    const body = bodyOf({ type: 5, payload: wal });
    const spaced = json(`${body.toString().slice(0, -1)} }`);
    for (const form of [body, spaced]) {
      expect(plain(decodeEnvelope(form).payload as WALBatch)).toEqual(plain(wal));
    }
  });

  it("rejects an unencodable message before sending, naming the field", () => {
    const bad = message([{ index: 2 ** 53, term: 1, command: null }]);
    expect(() => encodeFrame({ type: 3, payload: bad })).toThrow(/appendEntries.entries.index/);
    expect(() => encodeFrame({ type: 7, payload: { NodeID: "a" } })).toThrow(/heartbeat.Role/);
    expect(() => encodeFrame({ type: 300, payload: null })).toThrow(/0 to 255/);
  });

  function plain(batch: WALBatch): unknown {
    const text = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString();
    return batch?.map((entry) => ({ ...entry, Command: text(entry?.Command ?? null) }));
  }
});

describe("hostile payloads of any code", () => {
  const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);

  it.each([1, 3, 5, 13, 36])("100,000 levels are refused, type %i (FC-164, FC-189)", (type) => {
    expect(refusal(`{"t":${type},"p":${nested(100_000)}}`).code).toBe("TOO_DEEP");
    expect(refusal(nested(100_000)).code).toBe("TOO_DEEP");
    expect(refusal(`{"t":${type},"p":${'{"a":'.repeat(100_000)}`).code).toBe("TOO_DEEP");
  });

  it("TR-12 rejects __proto__ in any spelling, and treats other keys as plain data (FC-175)", () => {
    for (const key of ["__proto__", "\\u005f_proto__"]) {
      expect(refusal(`{"t":36,"p":{"${key}":{"admin":true}}}`).code).toBe("FORBIDDEN_KEY");
      expect(refusal(`{"t":1,"p":{"${key}":{"admin":true}}}`).code).toBe("FORBIDDEN_KEY");
    }
    const { payload } = decode('{"t":36,"p":{"constructor":{"prototype":{"admin":true}}}}');
    expect(Object.getPrototypeOf(payload)).toBe(Object.prototype);
    expect(({} as { admin?: boolean }).admin).toBeUndefined();
  });

  it("TR-5 rejects an unsafe integer in a schemaless message, with its path (FC-138)", () => {
    expect(refusal('{"t":36,"p":{"a":[{"b":9007199254740993}]}}').field).toBe("p.a[0].b");
    expect(refusal('{"t":36,"p":{"b":1e300}}').code).toBe("UNSAFE_INTEGER");
    expect(decode('{"t":36,"p":{"b":9007199254740991,"c":0.1234567890123456789}}').payload).toEqual(
      {
        b: 9007199254740991,
        c: 0.12345678901234568,
      },
    );
  });

  it("round-trips arbitrary JSON", async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 5 }), fc.nat(), (value, id) => {
        const text = JSON.stringify(value);
        fc.pre(!text.includes("__proto__") && !/\\ud[89a-f]|\d{16}|e\+|-0/.test(text));
        const plain = JSON.parse(text);
        const body = bodyOf({ type: MessageType.forward, id, payload: plain });
        expect(decodeEnvelope(body)).toEqual({ type: MessageType.forward, id, payload: plain });
      }),
    );
  });

  it("a frame with flipped bytes is rejected or decodes to a complete message (FC-140)", async () => {
    const entries = [1, 2, 3].map((index) => ({ index, term: 1, command: command(30) }));
    const bodies = [
      ...VECTORS.map(([, hex]) => Buffer.from(hex, "hex").subarray(4)),
      bodyOf({
        type: 5,
        payload: entries.map((e) => ({ Position: e.index, Timestamp: "1", Command: e.command })),
      }),
    ];
    const flips = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 1, max: 255 })), {
      minLength: 1,
      maxLength: 4,
    });
    await fc.assert(
      fc.property(fc.constantFrom(...bodies), flips, (body, list) => {
        const bent = Buffer.from(body);
        for (const [at, mask] of list)
          bent[at % bent.length] = (bent[at % bent.length] as number) ^ mask;
        let decoded: Envelope;
        try {
          decoded = decodeEnvelope(bent);
        } catch (error) {
          expect(error).toBeInstanceOf(CodecError);
          return;
        }
        expect(decodeEnvelope(bodyOf(decoded))).toEqual(decoded);
      }),
      { numRuns: 3000 },
    );
  });
});
