import * as fc from "fast-check";
import { expect, it } from "vitest";
import { canonicalText } from "../canonical.ts";
import { PropertyReader } from "./property-reader.ts";

const text = fc.string({ unit: fc.constantFrom(...'ab",:{}[]\\é\n'), maxLength: 4 });
const { object } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 2 },
    text,
    fc.maxSafeInteger(),
    fc.nat(),
    fc.double({ noNaN: true, noDefaultInfinity: true }),
    fc.boolean(),
    fc.array(tie("value"), { maxLength: 3 }),
    tie("object"),
  ),
  object: fc.dictionary(text, tie("value"), { maxKeys: 5 }),
}));

it("a property that is read from the text equals that of the parsed object", async () => {
  let answered = 0;
  await fc.assert(
    fc.property(object, text, (value, other) => {
      const json = canonicalText(value as never);
      const parsed = JSON.parse(json);
      // Every piece between two quotes is a name that occurs in the text, as a key or not.
      for (const name of [...Object.keys(parsed), ...json.split('"'), other]) {
        const found = new PropertyReader(name).read(json);
        if (found === undefined) continue;
        if (found !== null) answered += 1;
        expect(found, `${name} in ${json}`).toBe(Object.hasOwn(parsed, name) ? parsed[name] : null);
      }
    }),
    { seed: 1, numRuns: 3_000 },
  );
  expect(answered).toBeGreaterThan(1_000);
});
