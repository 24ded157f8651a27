import { isSafeCount, type Position, toLogIndex, toTerm } from "../base/index.js";
import { ReplicationError } from "../replication/index.js";

const FORM = /^nb1:(0|[1-9a-z][0-9a-z]{0,10}):(0|[1-9a-z][0-9a-z]{0,10})$/;

/** Encodes a log position as a bookmark: an opaque token that every front end accepts. */
export function toBookmark(position: Position): string {
  return `nb1:${position.index.toString(36)}:${position.term.toString(36)}`;
}

/**
 * @param field - the request field, for the error message
 * @throws ReplicationError `INVALID` if the string is not a valid bookmark
 */
export function parseBookmark(text: string, field = "after"): Position {
  const match = FORM.exec(text);
  const index = match ? Number.parseInt(match[1]!, 36) : Number.NaN;
  const term = match ? Number.parseInt(match[2]!, 36) : Number.NaN;
  if (!isSafeCount(index) || !isSafeCount(term)) {
    throw new ReplicationError("INVALID", `${field}: not a bookmark`, {
      field,
      hint: "pass the bookmark of an earlier response unchanged",
    });
  }
  return { index: toLogIndex(index), term: toTerm(term) };
}
