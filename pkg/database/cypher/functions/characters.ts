import type { ExecutionState } from "../executor/state.ts";

/** A string's code points. The list takes several times the memory of the string. */
export function charactersOf(text: string, run: ExecutionState): string[] {
  run.memory.checkList(text.length);
  return [...text];
}

export function countCharacters(text: string): number {
  let count = 0;
  for (const _ of text) count += 1;
  return count;
}
