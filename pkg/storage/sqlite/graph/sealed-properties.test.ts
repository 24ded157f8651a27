import { expect, it } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import { randomVector } from "../../../../test/support/vector-model.ts";
import type { JsonObject } from "../../../base/index.ts";
import { canonicalText } from "../../canonical.ts";
import { edgeRecord, nodeRecord } from "../../graph/records.ts";
import { toVector, VectorUnpacker } from "../../values/index.ts";
import { sealedProperties, unseal } from "./sealed-properties.ts";
import { propertiesText } from "./stored-properties.ts";

const random = seededRandom("seal");
const floats = (length: number) => randomVector(random, length);
const nodeWith = (properties: JsonObject) => nodeRecord("a", '["L"]', canonicalText(properties), 7);

it.each<[string, JsonObject]>([
  ["one vector", { v: floats(16), text: 'a "quoted\\" [1e999,0]', n: null }],
  ["64-bit floats", { v: floats(40).map((float) => float / 3) }],
  ["several runs", { v: [1, ...floats(20), { $float: 0 }, ...floats(5_000), 0, 2] }],
  ["names that are reordered", { 10: floats(20), 9: floats(30), __proto__x: floats(17) }],
  ["nested lists", { m: { inner: [floats(20), floats(20)] }, short: [0.5, 1] }],
])("a sealed blob with %s gives the same properties as its text", (_, properties) => {
  const record = nodeWith(properties);
  const stored = sealedProperties(record);
  const packed = unseal(record, stored)!;
  expect([propertiesText(stored), packed.text]).toEqual([record.properties, record.properties]);
  for (const [name, value] of Object.entries(properties)) expect(packed.get(name)).toEqual(value);
  expect([packed.get("absent"), packed.get("toString")]).toEqual([undefined, undefined]);
});

it("a blob with a run of floats inside a string is not sealed", () => {
  const record = nodeWith({ a: "\\", text: `"${JSON.stringify(floats(20))}"`, v: floats(20) });
  const stored = sealedProperties(record);
  expect([unseal(record, stored), propertiesText(stored)]).toEqual([undefined, record.properties]);
});

it("DG-1 a change to any bit or field of a record breaks its seal", () => {
  const node = nodeWith({ v: floats(16), name: "x" });
  const edge = edgeRecord({
    id: "e",
    from: "a",
    to: "b",
    type: "T",
    properties: node.properties,
    version: 7,
  });
  for (const record of [node, edge]) {
    const stored = sealedProperties(record) as Buffer;
    expect(unseal(record, stored)).toBeDefined();
    for (let bit = 0; bit < 8 * stored.length; bit += 1) {
      const flipped = Buffer.from(stored);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      expect(unseal(record, flipped)).toBeUndefined();
    }
    for (const [field, value] of Object.entries(record))
      if (field !== "properties")
        expect(unseal({ ...record, [field]: `${value}0` }, stored), field).toBeUndefined();
  }
});

const run = floats(20);
it.each<[boolean, JsonObject]>([
  [true, { v: run }],
  [true, { v: run.map((float) => float / 3) }],
  [true, { a: '{\\"', b: { v: floats(20) }, c: [{}, floats(16)], 'u"v': floats(20), v: run }],
  [false, { a: "}", m: { v: run } }],
  [false, { v: [...run, 1] }],
  [false, { v: [1, ...run] }],
  [false, { v: [run] }],
  [false, { v: floats(5_000) }],
  [false, { v: [], w: run }],
])("only a whole top-level list is read as a run of floats (%#)", (isRun, properties) => {
  const record = nodeWith(properties);
  const found = unseal(record, sealedProperties(record))!.floatRun("v");
  const vector = found && new VectorUnpacker().unpack(found.floats, found.width);
  expect(vector).toEqual(isRun ? toVector(properties.v as number[]) : undefined);
});
