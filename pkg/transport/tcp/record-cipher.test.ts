import { describe, expect, it } from "vitest";
import { derive, RecordCipher, sameBytes, TAG_BYTES, transcriptOf } from "./record-cipher.ts";

const key = Buffer.alloc(32, 3);

function record(text: string): Buffer {
  return Buffer.concat([Buffer.from(text), Buffer.alloc(TAG_BYTES)]);
}

function sealed(cipher: RecordCipher, text: string): Buffer {
  const bytes = record(text);
  cipher.seal(bytes);
  return bytes;
}

const opened = (cipher: RecordCipher, bytes: Uint8Array) => {
  const text = cipher.open(bytes);
  return text === undefined ? undefined : Buffer.from(text).toString();
};

describe("records", () => {
  const cipherOf = (bytes: Uint8Array) => new RecordCipher(bytes);

  it("TR-59 hides a record of any size", () => {
    for (const count of [1, 8_191, 8_192, 8_193, 30_000]) {
      const text = "readable".repeat(count);
      const bytes = sealed(cipherOf(key), text);
      expect(bytes.includes("readable")).toBe(false);
      expect(opened(cipherOf(key), bytes)).toBe(text);
    }
  });

  it("TR-35 verifies any number of records in the order they were sealed", () => {
    const [near, far] = [cipherOf(key), cipherOf(key)];
    for (let n = 0; n < 300; n++)
      expect(opened(far, sealed(near, `record ${n}`))).toBe(`record ${n}`);
  });

  it("TR-35 rejects a replayed, dropped or reordered record (FC-174)", () => {
    const near = cipherOf(key);
    const [first, second, third] = ["a", "b", "c"].map((text) => sealed(near, text));
    const repeated = cipherOf(key);
    expect(opened(repeated, first as Buffer)).toBe("a");
    expect(opened(repeated, first as Buffer)).toBeUndefined();
    expect(opened(cipherOf(key), second as Buffer)).toBeUndefined();
    const dropped = cipherOf(key);
    expect(opened(dropped, first as Buffer)).toBe("a");
    expect(opened(dropped, third as Buffer)).toBeUndefined();
  });

  it("TR-35 detects every flipped bit and every truncated record (FC-140)", () => {
    const good = sealed(cipherOf(key), "{}");
    for (let bit = 0; bit < good.length * 8; bit++) {
      const bent = Buffer.from(good);
      bent[bit >> 3] = (bent[bit >> 3] as number) ^ (1 << (bit & 7));
      expect(opened(cipherOf(key), bent), `bit ${bit}`).toBeUndefined();
    }
    for (let end = 0; end < good.length; end++) {
      expect(opened(cipherOf(key), good.subarray(0, end)), `${end} bytes`).toBeUndefined();
    }
  });

  it("TR-35 keys differ by direction, connection and secret, so reflected records are rejected (FC-174)", () => {
    const secret = Buffer.from("a secret of the whole cluster");
    const transcript = transcriptOf(Buffer.from("hello"), Buffer.from("reply"));
    const later = transcriptOf(Buffer.from("hello"), Buffer.from("another reply"));
    const keys = [
      derive(secret, "dial key", transcript),
      derive(secret, "accept key", transcript),
      derive(secret, "dial key", later),
      derive(Buffer.from("another secret of a cluster"), "dial key", transcript),
    ];
    expect(new Set(keys.map(String)).size).toBe(4);
    const bytes = sealed(cipherOf(keys[0] as Buffer), "a");
    expect(keys.map((k) => opened(cipherOf(k), bytes))).toEqual([
      "a",
      undefined,
      undefined,
      undefined,
    ]);
  });

  it("TR-30 compares proofs of different lengths without throwing", () => {
    expect(sameBytes(Buffer.from("a"), Buffer.from("ab"))).toBe(false);
    expect(sameBytes(Buffer.from("ab"), Buffer.from("ab"))).toBe(true);
  });
});
