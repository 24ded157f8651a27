import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CsvError, type Dialect, decodeRecords } from "./index.ts";

const FILE: Dialect = { kind: "file-csv", recordCharsMax: 100 };
const CSV: Dialect = { kind: "postgres-csv", delimiter: ",", quote: '"', nullString: "" };
const TEXT: Dialect = {
  kind: "postgres-text",
  delimiter: "\t",
  nullString: "\\N",
  decodeByteEscapes: (escapes, line) => `<${escapes} on ${line}>`,
};

function decode(chunks: Iterable<string>, dialect: Dialect) {
  try {
    return [...decodeRecords(chunks, dialect)];
  } catch (error) {
    if (error instanceof CsvError) return `${error.code} on line ${error.line}`;
    throw error;
  }
}

/** The records as compact JSON, or the error. */
function fieldsOf(input: string, dialect: Dialect): string {
  const records = decode([input], dialect);
  return typeof records === "string"
    ? records
    : JSON.stringify(records.map(({ fields }) => fields));
}

describe("the dialects", () => {
  it.each([
    // input, file CSV, PostgreSQL CSV
    [',""\n', '[[null,""]]', '[[null,""]]'],
    ["a\n\nb", '[["a"],["b"]]', '[["a"],[null],["b"]]'],
    ['a"b,c"d\n', '[["a\\"b","c\\"d"]]', '[["ab,cd"]]'],
    ['x, "a" \n', '[["x","a"]]', '[["x"," a "]]'],
    ['"a""b"c\n', "stray_quote on line 1", '[["a\\"bc"]]'],
    ['a\n"b\nc\n', "unterminated_quote on line 2", "unterminated_quote on line 2"],
    ["a;b\n", "wrong_delimiter on line 1", '[["a;b"]]'],
    ["a\rb\r", '[["a"],["b"]]', '[["a"],["b"]]'],
    ["a\r\nb\n", '[["a"],["b"]]', '[["a"],["b"]]'],
    ["a\nb\rc\n", '[["a"],["b"],["c"]]', "stray_line_ending on line 2"],
    ['"\\."\n\\.\nb\n', '[["\\\\."],["\\\\."],["b"]]', '[["\\\\."]]'],
  ])("decode the CSV %j", (input, file, postgres) => {
    expect(fieldsOf(input, FILE)).toBe(file);
    expect(fieldsOf(input, CSV)).toBe(postgres);
  });

  it.each([
    ['\\N\t\\\\N\t\t"\n', '[[null,"\\\\N","","\\""]]'],
    ["a\\\tb\\n\\q\n", '[["a\\tb\\nq"]]'],
    ["a\\\nb\n\\303\\xbc\n", '[["a\\nb"],["<\\\\303\\\\xbc on 3>"]]'],
    ["a\r\n\\.\r\nb\r\n", '[["a"]]'],
    ["a\rb\n", "stray_line_ending on line 2"],
    ["a\\", '[["a"]]'],
  ])("decode the text format %j", (input, expected) => {
    expect(fieldsOf(input, TEXT)).toBe(expected);
  });

  it("apply a custom quote and null string", () => {
    const dialect: Dialect = { kind: "postgres-csv", delimiter: ";", quote: "$", nullString: "NA" };
    expect(fieldsOf("NA;$NA$;;$a$$;$\n", dialect)).toBe('[[null,"NA","","a$;"]]');
  });
});

it("stops buffering a file whose record exceeds the limit", () => {
  function* endless() {
    yield 'a\n"';
    for (;;) yield "x".repeat(10);
  }
  expect(decode(endless(), FILE)).toBe("record_too_long on line 2");
});

it("returns the same records and errors wherever the input is split", async () => {
  const piece = fc.constantFrom(
    "a",
    ",",
    "\t",
    '"',
    "\\",
    "\r",
    "\n",
    ".",
    "1",
    " ",
    "a".repeat(9),
  );
  const chunks = fc.array(fc.string({ unit: piece, maxLength: 2 }), { maxLength: 20, size: "max" });
  const file: Dialect = { ...FILE, recordCharsMax: 1_000 };
  await fc.assert(
    fc.property(chunks, fc.constantFrom<Dialect>(file, CSV, TEXT), (split, dialect) => {
      expect(decode(split, dialect)).toEqual(decode([split.join("")], dialect));
    }),
    { numRuns: 2_000 },
  );
});

it("closes its source if only the first record is read", () => {
  let isClosed = false;
  function* chunks(): Generator<string> {
    try {
      for (;;) yield "a,b\n";
    } finally {
      isClosed = true;
    }
  }
  const [first] = decodeRecords(chunks(), FILE);
  expect([first?.fields, isClosed]).toEqual([["a", "b"], true]);
});
