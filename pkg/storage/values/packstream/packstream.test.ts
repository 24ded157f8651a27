import { createRequire } from "node:module";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { anyStorable } from "../../../../test/support/values.ts";
import {
  EdgeValue,
  NodeValue,
  numericId,
  Packer,
  PathValue,
  storedText,
  UNPACK_DEPTH_MAX,
  Unpacker,
  type Value,
  ValueError,
} from "../index.ts";

/** The official driver's codec, used to cross-check our encoder and decoder. */
interface DriverBuffer {
  position: number;
  readonly _buffer: Buffer;
}
interface DriverCodec {
  readonly Packer: new (buffer: DriverBuffer) => { packable(value: unknown): () => void };
  readonly Unpacker: new () => { unpack(buffer: DriverBuffer): unknown };
}
const load = createRequire(import.meta.url);
const driver: DriverCodec = load("neo4j-driver-bolt-connection/lib/packstream/index.js").default;
const alloc: (size: number) => DriverBuffer = load(
  "neo4j-driver-bolt-connection/lib/channel/index.js",
).alloc;

function pack(value: Value, format = { elementIds: true, utc: true }): Buffer {
  const packer = new Packer(format);
  packer.pack(value);
  return packer.take();
}

function throughDriver(bytes: Buffer): Buffer {
  const received = alloc(bytes.length);
  bytes.copy(received._buffer);
  const sent = alloc(bytes.length + 1024);
  new driver.Packer(sent).packable(new driver.Unpacker().unpack(received))();
  return sent._buffer.subarray(0, sent.position);
}

describe("PackStream", () => {
  it("every value round-trips in each version's format", async () => {
    await fc.assert(
      fc.property(anyStorable, fc.boolean(), (value, utc) => {
        const unpacker = new Unpacker(pack(value, { elementIds: true, utc }));
        expect(unpacker.unpack()).toEqual(value);
        expect(unpacker.isAtEnd).toBe(true);
      }),
    );
  });

  it("the official driver decodes every value, and encodes it to the same length", async () => {
    const isSafeInObjects = (value: Value) => !storedText(value).includes("__proto__");
    await fc.assert(
      fc.property(anyStorable.filter(isSafeInObjects), (value) => {
        const ours = pack(value);
        const theirs = throughDriver(ours);
        expect(theirs.length).toBe(ours.length);
        expect(new Unpacker(theirs).unpack()).toEqual(value);
      }),
    );
  });

  it("uses the shortest size header, up to long strings", () => {
    for (const size of [0, 15, 16, 24, 25, 255, 256, 65_535, 65_536]) {
      const values = [...["a", "é", "😀"].map((unit) => unit.repeat(size)), new Uint8Array(size)];
      const bytes = pack(values);
      expect(throughDriver(bytes).equals(bytes)).toBe(true);
      const [a, e, face, blob] = new Unpacker(bytes).unpack() as [...string[], Uint8Array];
      expect([a, e, face]).toEqual(values.slice(0, 3));
      expect((blob as Uint8Array).length).toBe(size);
    }
  });

  it("a path lists each entity once, with the direction of each step", () => {
    const [a, b] = ["a", "b"].map((id) => new NodeValue(id, ["L"], new Map()));
    const edge = new EdgeValue("e", "T", "a", "b", new Map());
    const path = new PathValue([a, b, a] as NodeValue[], [edge, edge]);
    const format = { elementIds: false, utc: false };
    const [ida, idb, ide] = ["a", "b", "e"].map(numericId) as [number, number, number];
    const expected = new Packer(format);
    expected.structure(0x50, 3);
    expected.list(2);
    for (const id of [ida, idb]) {
      expected.structure(0x4e, 3);
      for (const field of [id, ["L"], new Map()]) expected.pack(field);
    }
    expected.list(1);
    expected.structure(0x72, 3);
    for (const field of [ide, "T", new Map()]) expected.pack(field);
    expected.pack([1, 1, -1, 0]);
    expect(pack(path, format)).toEqual(expected.take());
  });
});

describe("untrusted input", () => {
  it("refuses arbitrary malformed bytes", async () => {
    const flips = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 });
    await fc.assert(
      fc.property(anyStorable, flips, fc.nat(), (value, changes, cut) => {
        const bytes = pack([value, value]);
        for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
        const unpacker = new Unpacker(bytes.subarray(0, bytes.length - (cut % 3)));
        try {
          while (!unpacker.isAtEnd) unpacker.unpack();
        } catch (error) {
          expect(error).toBeInstanceOf(ValueError);
        }
      }),
      { numRuns: 1000 },
    );
  });

  it("PS-6 checks sizes against the remaining bytes, and limits nesting", () => {
    const huge = Buffer.from("d6ffffffff", "hex");
    for (const marker of [0xce, 0xd2, 0xd6, 0xda]) {
      huge[0] = marker;
      expect(() => new Unpacker(huge).unpack()).toThrow("ends within a value");
    }
    const nested = (depth: number) => Buffer.concat([Buffer.alloc(depth, 0x91), Buffer.of(1)]);
    expect(new Unpacker(nested(UNPACK_DEPTH_MAX)).unpack()).toHaveLength(1);
    expect(() => new Unpacker(nested(UNPACK_DEPTH_MAX + 1)).unpack()).toThrow("nested deeper");
  });

  it("refuses duplicate keys, and nodes as parameters", () => {
    expect(() => new Unpacker(Buffer.from("a2816101816102", "hex")).unpack()).toThrow("twice");
    const node = pack(new NodeValue("1", [], new Map()));
    expect(() => new Unpacker(node).unpack()).toThrow("pass its id");
  });
});
