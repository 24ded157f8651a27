/**
 * When a transaction may run on its own node, and when the leader accepts the result. Simulations
 * replace each rule with a bug, which they must detect.
 */

import type { Position } from "../../base/index.ts";

interface FileState {
  readonly position: Position;
  readonly commandIndex: number;
}

export const LOCAL_RULES = {
  hasCaughtUp(position: Position, lockIndex: number): boolean {
    return position.index >= lockIndex;
  },

  /** WG-11: whether the file has every command up to the index at which a lock was granted, and no other. */
  isAtLock({ position, commandIndex }: FileState, lockIndex: number): boolean {
    return LOCAL_RULES.hasCaughtUp(position, lockIndex) && commandIndex <= lockIndex;
  },

  /** LT-1: entries with the same index and term have the same predecessors, so the data is the leader's. */
  mayOpen(file: FileState, granted: Position): boolean {
    return file.position.term === granted.term && LOCAL_RULES.isAtLock(file, granted.index);
  },

  /** LT-1: a transcript omits the reads, so equal results of its writes are not enough. */
  mayContinue(file: FileState, commandIndex: number): boolean {
    return file.commandIndex === commandIndex;
  },

  /** LT-2: the caller may have lost the lock, and the writer may serve its successor. */
  isOwner(openId: string | undefined, id: string): boolean {
    return openId === id;
  },
};
