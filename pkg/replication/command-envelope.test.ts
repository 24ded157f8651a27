import { expect, it, onTestFinished, vi } from "vitest";
import { decodeEnvelope, envelopeHead, envelopeTail, replaceCommand } from "./command-envelope.ts";

const base64 = (bytes: number): string => Buffer.alloc(bytes, "\u00ff\u00fe?>a").toString("base64");
const LARGE = base64(3 * 2 ** 18);
const TAIL = envelopeTail("2026-01-02T03:04:05Z", String.raw`"a\"b"`);

it.each([
  ["no padding", LARGE, TAIL],
  ["padding", LARGE + base64(1), TAIL],
  ["padding at the end of an inner chunk", base64(3 * 2 ** 14 - 1) + LARGE, TAIL],
  ["missing padding", `${LARGE}YQ`, TAIL],
  ["unused bits", `${LARGE}YR==`, TAIL],
  ["the URL alphabet", `-_-_${LARGE}`, TAIL],
  ["an escape", String.raw`\/AAA${LARGE}`, TAIL],
  ["an escaped quote", String.raw`${LARGE}\"`, TAIL],
  ["a line feed", `AAA\n${LARGE}`, TAIL],
  ["a space, and padding", `AAA ${LARGE}${base64(2)}`, TAIL],
  ["four spaces", `    ${LARGE}`, TAIL],
  ["a letter beyond ASCII", `AA\u00c1${LARGE}`, TAIL],
  ["a second Data", LARGE, TAIL.replace(/}$/, ',"Data":"YQ=="}')],
  ["a truncated tail", LARGE, TAIL.slice(0, -1)],
])("decodes a large payload with %s like one that is not canonical", (_, data, tail) => {
  const text = `${envelopeHead(7)}"${data}"${tail}`;
  const decode = (payload: string) => {
    const envelope = decodeEnvelope(Buffer.from(payload));
    return { ...envelope, data: envelope.data.toString("latin1") };
  };
  expect(decode(text)).toEqual(decode(` ${text}`));
});

it.each([0, 1, 2, 3 * 2 ** 14, 2 ** 18])("replaces the command by one of %i bytes", (bytes) => {
  const data = Buffer.from(base64(bytes), "base64");
  for (const space of ["", " "]) {
    const given = Buffer.from(`${space}${envelopeHead(7)}"${LARGE}"${TAIL}`);
    expect(String(replaceCommand(given, { type: 130, data }))).toBe(
      `${space}${envelopeHead(130)}"${base64(bytes)}"${TAIL}`,
    );
  }
});

it("converts the data of a large command once, to decode or to replace it", () => {
  const given = Buffer.from(`${envelopeHead(7)}"${LARGE}"${TAIL}`);
  const { mock, mockRestore } = vi.spyOn(Buffer.prototype, "toString");
  onTestFinished(mockRestore);
  const converted = (): number =>
    mock.results.splice(0).reduce((sum, { value }) => sum + value.length, 0) / LARGE.length;
  const { data } = decodeEnvelope(given);
  const ratios = [converted()];
  replaceCommand(given, { type: 130, data });
  expect([...ratios, converted()].map(Math.round)).toEqual([1, 1]);
});

it("decodes a payload with any one byte changed as the JSON parser does", () => {
  const decode = (payload: string) => {
    const { data, ...fields } = decodeEnvelope(Buffer.from(payload, "latin1"));
    return JSON.stringify(fields) + data.toString("hex");
  };
  const edits = ["", ...'0A=-"\\,} \n\x7f\xc1'];
  for (const [type, bytes, id] of [
    [0, 0, ""],
    [12, 4, "r".repeat(128)],
    [128, 8, "r"],
  ] as const) {
    const tail = envelopeTail("2026-01-02T03:04:05.6Z", JSON.stringify(id));
    const text = `${envelopeHead(type)}"${base64(bytes)}"${tail}`;
    for (let at = 0; at < text.length; at += at === 90 ? Math.max(1, text.length - 160) : 1) {
      const changed = edits.flatMap((edit) =>
        [at, at + 1].map((rest) => text.slice(0, at) + edit + text.slice(rest)),
      );
      expect(changed.map(decode)).toEqual(changed.map((one) => decode(` ${one}`)));
    }
  }
});
