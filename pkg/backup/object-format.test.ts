import { describe, expect, it } from "vitest";
import { seededRandom } from "../../test/support/index.ts";
import { decodeObject, encodeObject, SALT_BYTES } from "./object-format.ts";

const random = seededRandom("backup objects");

async function collect(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const part of source) parts.push(part);
  return Buffer.concat(parts);
}

const encode = (body: readonly Uint8Array[], key: string | undefined) =>
  collect(encodeObject("name", { metadata: { a: 1 }, body }, key, random.bytes(SALT_BYTES)));

async function decode(bytes: Buffer, key: string | undefined, name = "name") {
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += 100_003) yield bytes.subarray(at, at + 100_003);
  }
  const { metadata, body } = await decodeObject(name, pieces(), key);
  return { metadata, body: await collect(body) };
}

describe.each([undefined, "k".repeat(32)])("a backup object with the key %s", (key) => {
  it("returns bodies of any size, and hides them only with a key", async () => {
    for (const size of [0, 1, 2 ** 20, 2 ** 21 + 1]) {
      const body = Buffer.from(random.bytes(size));
      const bytes = await encode([body], key);
      const decoded = await decode(bytes, key);
      expect([decoded.metadata, decoded.body.equals(body)]).toEqual([{ a: 1 }, true]);
      // Random bytes do not compress, and are stored as they are.
      if (size > 1) expect(bytes.includes(body.subarray(100, 132))).toBe(key === undefined);
    }
  });

  it("BK-6 rejects every changed byte, truncation, extension and other name", async () => {
    const bytes = await encode([Buffer.from("first"), Buffer.from("second")], key);
    const variants: Buffer[] = [Buffer.concat([bytes, Buffer.alloc(1)])];
    for (const [at, byte] of bytes.entries())
      variants.push(bytes.subarray(0, at), Buffer.from(bytes).fill(byte ^ 0x80, at, at + 1));
    for (const variant of variants)
      await expect(decode(variant, key)).rejects.toMatchObject({ code: "BACKUP_CORRUPT" });
    await expect(decode(bytes, key, "other")).rejects.toThrow("object other is corrupt");
  });

  it("rejects any other key", async () => {
    const bytes = await encode([], key);
    for (const other of [undefined, "x".repeat(32)].filter((one) => one !== key))
      await expect(decode(bytes, other)).rejects.toMatchObject({ code: "BACKUP_KEY" });
  });
});
