import { describe, expect, it } from "vitest";
import * as storage from "./storage.ts";

type Encode = (value: never) => { readonly data: Uint8Array };

const operations = (value: never) => [{ op: "put_node", id: "a", properties: { value } } as const];

const ENCODERS: Readonly<Record<string, Encode>> = {
  encodeOperations: (value) => storage.encodeOperations(operations(value)),
  encodeCanonicalOperations: (value) => storage.encodeCanonicalOperations(operations(value)),
  encodeObjectOperation: (key) => storage.encodeObjectOperation({ op: "remove", key }),
};

class Price {
  readonly #cents = 1;
  get cents(): number {
    return this.#cents;
  }
}

const circular: Record<string, unknown> = {};
circular.self = circular;

const NOT_JSON: Readonly<Record<string, unknown>> = {
  invalidDate: new Date(Number.NaN),
  nan: Number.NaN,
  infinity: Number.NEGATIVE_INFINITY,
  bigint: 1n,
  map: new Map([[1, 2]]),
  set: new Set([1]),
  error: Object.assign(new Error("lost"), { code: 1 }),
  vector: new Float32Array(2),
  pattern: /a/,
  instance: new Price(),
  function: () => 1,
  symbol: Symbol("a"),
  toJSON: { toJSON: () => Number.NaN },
  hole: [undefined, {}],
  circular,
};

it("every exported encoder is tested", () => {
  const exported = Object.keys(storage).filter((name) => name.startsWith("encode"));
  expect(exported.sort()).toEqual(Object.keys(ENCODERS).sort());
});

describe.each(Object.entries(ENCODERS))("%s", (_, encode) => {
  it("refuses a value that JSON would lose, at any depth", () => {
    expect(Buffer.from(encode("kept" as never).data).toString()).toContain('"kept"');
    for (const [name, value] of Object.entries(NOT_JSON))
      for (const given of [value, { list: [value] }])
        expect(() => encode(given as never), name).toThrow(
          expect.objectContaining({ code: "INVALID" }),
        );
  });
});

it("JSON values are kept, also in an operation that is an instance of a class", () => {
  class Put {
    readonly op = "put_node";
    readonly id = "a";
    readonly properties = { list: [null, 1.5, { $float: "NaN" }], bare: Object.create(null) };
  }
  for (const encode of [storage.encodeOperations, storage.encodeCanonicalOperations])
    expect(JSON.parse(Buffer.from(encode([new Put()]).data).toString()).ops).toEqual([new Put()]);
});

it("an instance is stored as in earlier releases, unless they lost its content", () => {
  class Point {
    readonly x = 1;
  }
  const text = (name: string, value: unknown): string =>
    Buffer.from((ENCODERS[name] as Encode)(value as never).data).toString();
  expect(text("encodeOperations", [new Date(0), new Point(), { toJSON: () => 2 }])).toContain(
    '["1970-01-01T00:00:00.000Z",{"x":1},2]',
  );
  expect(text("encodeCanonicalOperations", [new Point()])).toContain('[{"x":1}]');
  for (const value of [new Date(0), Buffer.from("a")])
    expect(() => text("encodeCanonicalOperations", value)).toThrow(
      "ops[0].properties.value is an instance of",
    );
});
