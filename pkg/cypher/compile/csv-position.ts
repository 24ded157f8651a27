import type { Evaluate } from "./compiler.js";
import type { Frame, Scope } from "./scope.js";

export interface CsvPositionSlots {
  readonly file: number;
  readonly linenumber: number;
}

const slotsByFrame = new WeakMap<Frame, CsvPositionSlots>();

/**
 * Returns the slots in which LOAD CSV records the origin of a row. They belong to no variable, so
 * they outlive WITH, and they stay with their row when it is sorted or buffered.
 */
export function csvPositionSlots({ frame }: Scope): CsvPositionSlots {
  const slots = slotsByFrame.get(frame) ?? { file: frame.slot(), linenumber: frame.slot() };
  slotsByFrame.set(frame, slots);
  return slots;
}

/** Compiles `file()` or `linenumber()`. Returns undefined if no LOAD CSV precedes the call. */
export function compileCsvPosition(
  name: keyof CsvPositionSlots,
  { frame }: Scope,
): Evaluate | undefined {
  const slot = slotsByFrame.get(frame)?.[name];
  return slot === undefined ? undefined : (row) => row[slot] ?? null;
}
