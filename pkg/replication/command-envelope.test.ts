import { expect, it } from "vitest";
import { decodeEnvelope, envelopeHead, envelopeTail } from "./command-envelope.js";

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
