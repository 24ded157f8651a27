import {
  beginsHistory,
  isSafeCount,
  NO_POSITION,
  type Position,
  toLogIndex,
  toTerm,
} from "../base/index.ts";
import { ReplicationError } from "./errors.ts";
import type { Bookmark } from "./replicator.ts";

const FORM = /^nb1:(0|[1-9a-z][0-9a-z]{0,10}):(0|[1-9a-z][0-9a-z]{0,10})(?::([0-9a-f]{16}))?$/;

/** Encodes a log position as a bookmark: an opaque token that every front end accepts. */
export function toBookmark(position: Position, timeline?: string): string {
  const text = `nb1:${position.index.toString(36)}:${position.term.toString(36)}`;
  return timeline === undefined ? text : `${text}:${timeline}`;
}

/**
 * @param field - the request field, for the error message
 * @throws ReplicationError `INVALID` if the string is not a valid bookmark
 */
export function parseBookmark(text: string, field = "after"): Bookmark {
  const match = FORM.exec(text);
  const index = match ? Number.parseInt(match[1]!, 36) : Number.NaN;
  const term = match ? Number.parseInt(match[2]!, 36) : Number.NaN;
  if (!isSafeCount(index) || !isSafeCount(term)) {
    throw new ReplicationError("INVALID", `${field}: not a bookmark`, {
      field,
      hint: "pass the bookmark of an earlier response unchanged",
    });
  }
  return {
    index: toLogIndex(index),
    term: toTerm(term),
    ...(match?.[3] && { timeline: match[3] }),
  };
}

/**
 * Returns the latest bookmark, with the others attached. Terms are compared first, because
 * restoring a snapshot can lower the index.
 */
export function latestBookmark(texts: readonly string[], field = "after"): Bookmark | undefined {
  return latestOf(texts.map((text) => parseBookmark(text, field)));
}

/**
 * Converts an `AnyBookmark`. A log index alone gets the term 0, which stands for an unknown term.
 * @returns undefined if the value is no bookmark
 */
export function fromAnyBookmark(given: unknown): Bookmark | undefined {
  if (typeof given === "string" && !/^\d+$/.test(given)) return parseBookmark(given);
  if (typeof given !== "object") return fromAnyBookmark({ index: given });
  if (Array.isArray(given)) {
    const all = given.map(fromAnyBookmark);
    return all.every((one) => one !== undefined) ? (latestOf(all) ?? NO_POSITION) : undefined;
  }
  const { bookmark, index, term, timeline } = Object(given);
  if (isSafeCount(index) && isSafeCount(term)) return given as Bookmark;
  if (typeof bookmark === "string") return parseBookmark(bookmark);
  // A position that passed through a query string or a database has strings or bigints.
  const position = { index: toCount(index), term: toCount(term ?? 0), timeline };
  return isSafeCount(position.index) && isSafeCount(position.term) ? position : undefined;
}

const toCount = (value: unknown): number => (/^\d+$/.test(String(value)) ? Number(value) : -1);

function latestOf(others: Bookmark[]): Bookmark | undefined {
  const hasTerms = others.every(({ index, term }) => term > 0 || index === 0);
  others.sort((a, b) => (hasTerms && a.term - b.term) || a.index - b.index);
  const latest = others.pop();
  if (latest === undefined || others.length === 0) return latest;
  // A restore supersedes the bookmarks from before it, which a driver may still hold.
  return {
    ...latest,
    others: others.filter((other) => !beginsHistory(latest, other)),
  };
}
