/** The conversions between rows and batches. */

import { estimateBytes, type Value } from "../../../../storage/values/index.ts";
import { type Cursor, END, PAUSE, ROW, type Signal } from "../cursor.ts";
import type { ExecutionState, Row } from "../state.ts";
import { Batch, type Batches, BatchSize, type Vector } from "./batch.ts";

/** The memory of a batch is not accounted for, so a batch ends once its values have this size. */
const BATCH_BYTES_MAX = 64 * 1024;

/** Gathers some slots of the rows of an open cursor. */
export function* toBatches(input: Cursor, slots: readonly number[], run: ExecutionState): Batches {
  const { row } = run;
  const batch = new Batch(slots);
  const size = new BatchSize(run);
  let bytes = 0;
  for (let signal = input.next(); signal !== END; signal = input.next()) {
    if (signal === PAUSE) {
      yield;
      continue;
    }
    bytes += append(batch, row);
    if (batch.size < size.rows && bytes < BATCH_BYTES_MAX) continue;
    // The consumers overwrite these slots, and the input relies on finding them unchanged.
    const last = slots.map((slot) => row[slot] as Value);
    yield batch;
    for (let at = 0; at < slots.length; at += 1) row[slots[at] as number] = last[at] as Value;
    batch.size = 0;
    bytes = 0;
    size.adapt();
  }
  if (batch.size > 0) yield batch;
}

/** @returns the size of the values that the previous row does not have too */
function append(batch: Batch, row: Row): number {
  const { slots, vectors } = batch;
  const at = batch.size++;
  let bytes = 0;
  for (let column = 0; column < slots.length; column += 1) {
    const vector = vectors[column] as Vector;
    const value = row[slots[column] as number] as Value;
    if (typeof value !== "number" && value !== vector[Math.max(0, at - 1)])
      bytes += estimateBytes(value);
    vector[at] = value;
  }
  return bytes;
}

/** @param start - gives the batches of the input, which is open */
export function toRows(input: Cursor, start: () => Batches, { row }: ExecutionState): Cursor {
  let batches: Batches | undefined;
  let batch: Batch | undefined;
  let at = 0;
  return {
    open() {
      batches = undefined;
      batch = undefined;
      input.open();
    },
    next(): Signal {
      if (batch === undefined || at === batch.size) {
        batches ??= start();
        const next = batches.next();
        batch = next.value ?? undefined;
        at = 0;
        if (batch === undefined) return next.done ? END : PAUSE;
      }
      batch.load(at++, row);
      return ROW;
    },
  };
}
