/** The units of work of the `transactions` benchmark. */

import { randomBytes } from "node:crypto";

export type Step = readonly [sql: string, values: unknown[]];

export const ROWS = 10_000;

const BLOB = randomBytes(1_000_000);

let sequence = 0;
const nextId = (): number => 1 + ((sequence++ * 7_919) % ROWS);
const read = (): Step => ["SELECT * FROM accounts WHERE id = ?", [nextId()]];
const update = (): Step => ["UPDATE accounts SET balance = balance + 1 WHERE id = ?", [nextId()]];
const insert = (): Step => ["INSERT INTO history VALUES (?, 1, ?)", [nextId(), "y".repeat(80)]];
const times = (length: number, ...steps: (() => Step)[]): Step[] =>
  Array.from({ length }, () => steps.map((step) => step())).flat();

export const WORK: Readonly<Record<string, () => Step[]>> = {
  "1 read": () => [read()],
  "1 insert": () => [insert()],
  "5 reads": () => times(5, read),
  "30 statements": () => times(5, read, read, read, read, update, insert),
  "2,000 inserts": () => times(2_000, insert),
  "1 blob of 1 MB": () => [["INSERT INTO blobs VALUES (?)", [BLOB]]],
};
