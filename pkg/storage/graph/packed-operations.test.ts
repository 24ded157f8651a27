import { expect, it } from "vitest";
import { seededRandom } from "../../../test/support/index.ts";
import { randomProperty, randomVector } from "../../../test/support/vector-model.ts";
import type { JsonValue } from "../../base/index.ts";
import { decodeEnvelope } from "../../replication/command-envelope.ts";
import { encodeCommand } from "../../transport/index.ts";
import { requestChecksum } from "../apply/request-checksum.ts";
import { VERSION_GUARDS } from "../apply/version-guards.ts";
import { canonicalText } from "../canonical.ts";
import { encodeCanonicalOperations, encodePackedOperations, readCommand } from "./commands.ts";
import type { Operation } from "./graph.ts";

const random = seededRandom("packed");
const put = (v: JsonValue): Operation => ({ op: "put_node", id: "a", properties: { v, n: null } });
const envelopeOf = ({ type, data }: { type: number; data: Uint8Array }) => ({
  requestId: "",
  timestampMs: 0,
  type,
  data: Buffer.from(data),
});
const textOf = (operations: readonly Operation[]) => canonicalText(operations as never);

it("packed operations decode to the same canonical JSON", () => {
  const special = [0, -0, 1, 1e30, 0.1, 5e-324, { $float: 1 }, { $float: "-0" }, { $float: "1" }];
  const others = [{ $float: 0.5 }, { $float: 1, x: 2 }, { $int: "1" }, null, true, [0.5]];
  for (let round = 0; round < 500; round += 1) {
    const mixed: JsonValue[] = randomVector(random, 14 + random.below(6));
    for (let count = random.below(3); count > 0; count -= 1)
      mixed[random.below(mixed.length)] = random.pick<JsonValue>([...special, ...others]);
    const operations = [put(mixed), put(randomProperty(random, 20)), put(randomVector(random, 16))];
    const before = textOf(operations);
    const encoded = encodePackedOperations(operations, random.pick(["plain", "query"] as const))!;
    expect(textOf(readCommand(envelopeOf(encoded), 6).operations)).toBe(before);
    expect(textOf(operations)).toBe(before);
  }
});

it("a float takes 4 bytes if that loses nothing, and otherwise 8", () => {
  const narrow = randomVector(random, 1_000);
  const sizes = [narrow, [0, ...narrow], [{ $float: 0 }, ...narrow], [0.1, ...narrow]].map((v) =>
    Math.floor(encodePackedOperations([put(v)], "plain")!.data.length / 1_000),
  );
  expect(sizes).toEqual([4, 4, 4, 8]);
  expect(encodePackedOperations([put(narrow.map(Math.round))], "plain")).toBeUndefined();
});

it("ST-8 a request has the same checksum in both encodings, and a query has none", () => {
  const operations = [put(randomVector(random, 20))];
  const checksum = (like: "canonical" | "query") =>
    requestChecksum(envelopeOf(encodePackedOperations(operations, like)!));
  expect(checksum("canonical")).toBe(
    requestChecksum(envelopeOf(encodeCanonicalOperations(operations))),
  );
  expect(checksum("query")).toBeUndefined();
});

it("ST-10 a damaged packed command is refused or valid, and never throws", () => {
  const { type, data } = encodePackedOperations([put(randomVector(random, 16))], "plain")!;
  for (let bit = 0; bit < 8 * data.length; bit += 1) {
    const flipped = Buffer.from(data);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    const { refusal, operations } = readCommand(envelopeOf({ type, data: flipped }), 6);
    expect(refusal?.code ?? operations.length).toBeOneOf(["INVALID", 1]);
    const cut = readCommand(envelopeOf({ type, data: data.subarray(0, bit >> 3) }), 6);
    expect(cut.refusal?.code).toBe("INVALID");
  }
});

it("the version guards of a packed command can be rewritten", () => {
  const operation = { ...put(randomVector(random, 20)), if: { version: 3 } };
  const encoded = encodePackedOperations([operation], "query")!;
  const payload = encodeCommand({ ...encoded, timestamp: "2026-01-01T00:00:00Z", requestId: "r" });
  const rewritten = decodeEnvelope(VERSION_GUARDS.rewrite(payload, ({ version }) => version + 10));
  expect(readCommand(rewritten, 6).operations).toEqual([{ ...operation, if: { version: 13 } }]);
  expect(requestChecksum(rewritten)).toBeUndefined();
});
