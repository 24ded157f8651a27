import * as fc from "fast-check";
import { expect, it } from "vitest";
import { asText, replaceTimestamps } from "./command-envelope.ts";
import { toTimestamp } from "./payload.ts";

const time = fc.constantFrom(1_000, 1_100, 1_110, 1_111).map(toTimestamp);
const id = fc.oneof(fc.string({ maxLength: 20 }), fc.constant(',"Timestamp":"'));
const command = fc
  .tuple(fc.nat(255), fc.base64String(), time, id)
  .map(([Type, Data, Timestamp, RequestID]) => ({ Type, Data, Timestamp, RequestID }));

it("SM-23 replacing timestamps equals encoding the commands again, and keeps the originals", async () => {
  const property = fc.property(fc.array(command), time, (commands, Timestamp) => {
    const texts = [...commands.map((one) => JSON.stringify(one)), "{}"];
    const given = texts.map((text) => Buffer.from(text));
    const expected = [...commands.map((one) => JSON.stringify({ ...one, Timestamp })), "{}"];
    expect(replaceTimestamps(given, Timestamp).payloads.map(asText)).toEqual(expected);
    expect(given.map(asText)).toEqual(texts);
  });
  await fc.assert(property, { numRuns: 300 });
});
