import { collectIfTight } from "./garbage-collection.ts";
import { trimAllocator } from "./trim-allocator.ts";

/** The copies that logging and applying make of a large value, in JavaScript and in SQLite. */
const COMMAND_COPIES = 10;

/** Frees the copies that a stage of a large command has left, if the next stages need the memory. */
export function freeCommandGarbage(commandBytes: number): void {
  if (collectIfTight(COMMAND_COPIES * commandBytes)) trimAllocator();
}
