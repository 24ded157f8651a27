import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { expect } from "vitest";

const HEADER =
  "# Bytes that released versions store or send. Never edit a line: fix the code. UPDATE=1 adds new cases.\n";

/** The encoded form of each case, by name. */
export type Cases = Record<string, string | Uint8Array>;

/**
 * Compares the cases with `released/formats/NAME.txt`, which has one `name<TAB>bytes` line for each. With `UPDATE=1`
 * new cases are appended; an existing line is never rewritten, so a changed format cannot be approved by accident.
 */
export function expectFixture(name: string, cases: Cases): void {
  const actual = new Map(Object.entries(cases).map(([key, value]) => [key, printable(value)]));
  const file = fixtureFile(name);
  if (process.env.UPDATE === "1") {
    if (!existsSync(file)) appendFileSync(file, HEADER);
    const known = readLines(name);
    for (const [key, line] of actual)
      if (!known.has(key)) appendFileSync(file, `${key}\t${line}\n`);
  }
  expect(Object.fromEntries(actual)).toEqual(Object.fromEntries(readLines(name)));
}

/** The pinned bytes of every case, to feed to a decoder. */
export function readFixture(name: string): ReadonlyMap<string, Buffer> {
  const toBytes = (line: string) =>
    Buffer.from(
      line.replace(/%([0-9a-f]{2})/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16))),
      "latin1",
    );
  return new Map([...readLines(name)].map(([key, line]) => [key, toBytes(line)]));
}

const fixtureFile = (name: string) => new URL(`../released/formats/${name}.txt`, import.meta.url);

function readLines(name: string): ReadonlyMap<string, string> {
  const lines = readFileSync(fixtureFile(name), "utf8").split("\n");
  const cases = lines.filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(cases.map((line) => line.split("\t") as [string, string]));
}

/** Percent-encodes `%` and every byte outside printable ASCII. */
function printable(value: string | Uint8Array): string {
  return Buffer.from(value)
    .toString("latin1")
    .replace(/[^ -$&-~]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}
