import { setImmediate as nextTurn } from "node:timers/promises";
import { median } from "../support/report.ts";

const ROWS = 10_000;
export const SCHEMA = `CREATE TABLE items (id INTEGER PRIMARY KEY, n INTEGER, value TEXT);
  WITH RECURSIVE ids(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids WHERE id < ${ROWS})
  INSERT INTO items SELECT id, 0, hex(zeroblob(50)) FROM ids`;
export const POINT = "SELECT id, n, value FROM items WHERE id = ?";
export const RANGE = "SELECT id, n, value FROM items WHERE id >= ? ORDER BY id LIMIT 10";

/** It ends after `count` reads, or else after `ms`. */
export interface Load {
  readonly width: number;
  readonly count?: number;
  readonly ms?: number;
  /** Each read starts in a new turn of the event loop, as a server's requests do. */
  readonly yields?: boolean;
}

export interface Rate {
  readonly perSecond: number;
  readonly medianUs: number;
}

let calls = 0;
export const nextId = (): number => 1 + ((++calls * 7_919) % ROWS);

export async function runLoad(
  { width, count = Infinity, ms = Infinity, yields }: Load,
  read: (id: number) => Promise<readonly unknown[]>,
): Promise<Rate> {
  const times: number[] = [];
  const startMs = performance.now();
  const caller = async (): Promise<void> => {
    for (let at = startMs; at < startMs + ms && times.length < count; at = performance.now()) {
      const id = nextId();
      if (Object((await read(id))[0]).id !== id) throw new Error(`row ${id} was not returned`);
      times.push(performance.now() - at);
      if (yields) await nextTurn();
    }
  };
  await Promise.all(Array.from({ length: width }, caller));
  const perSecond = (1_000 * times.length) / (performance.now() - startMs);
  return { perSecond, medianUs: 1_000 * median(times) };
}
