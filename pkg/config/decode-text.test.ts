import { describe, expect, it } from "vitest";
import { decodeText } from "./decode-text.ts";

const TEXT = "# Köln\nauth: u:p\n";
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le");

describe("text file decoding", () => {
  it.each([
    ["UTF-8", Buffer.from(TEXT)],
    ["UTF-8 with a mark", Buffer.from(`\ufeff${TEXT}`)],
    ["lines that end as on Windows", Buffer.from(TEXT.replaceAll("\n", "\r\n"))],
    ["lines that end as on old Macs", Buffer.from(TEXT.replaceAll("\n", "\r"))],
  ])("decodes %s", (_form, bytes) => {
    expect(decodeText(bytes)).toBe(TEXT);
  });

  it.each([
    ["Latin-1", Buffer.from(TEXT, "latin1")],
    ["UTF-16", utf16(TEXT)],
    ["big-endian UTF-16", utf16(TEXT).swap16()],
    ["UTF-16 without a mark", Buffer.from("auth: u:p\n", "utf16le")],
    ["UTF-32", Buffer.from([0xff, 0xfe, 0, 0, 65, 0, 0, 0])],
  ])("rejects %s with a hint", (_form, bytes) => {
    expect(() => decodeText(bytes)).toThrow("is not UTF-8 text; save it as UTF-8");
  });
});
