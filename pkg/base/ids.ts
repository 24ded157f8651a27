import { invariant } from "./invariant.ts";

declare const brand: unique symbol;
/** The brand is optional: an application may pass a plain value, but a term is not a log index. */
type Branded<Base, Name extends string> = Base & { readonly [brand]?: Name };

/**
 * A leader's or primary's term, counted from 1; 0 means none yet. See section 5.1 of the Raft
 * paper.
 */
export type Term = Branded<number, "Term">;
/** Position of an entry in the log, counted from 1; 0 is the position before the first entry. */
export type LogIndex = Branded<number, "LogIndex">;
/** Name of one node inside a cluster, 1-128 characters out of `[A-Za-z0-9._-]`. */
export type NodeId = Branded<string, "NodeId">;
/** Name of a region, same alphabet as {@link NodeId}. */
export type RegionId = Branded<string, "RegionId">;
/** A client's idempotency key for one write, 1-128 printable characters. */
export type RequestId = Branded<string, "RequestId">;

/** The index and term of a log entry. Both are 0 before the first entry. */
export interface Position {
  readonly index: LogIndex;
  readonly term: Term;
}

const NAME = /^[A-Za-z0-9._-]{1,128}$/;
const PRINTABLE = /^[\x20-\x7e]{1,128}$/;

/** True for non-negative safe integers. */
export function isSafeCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

export function toTerm(value: number): Term {
  invariant(isSafeCount(value), "a term is a non-negative safe integer");
  return value as Term;
}

export function toLogIndex(value: number): LogIndex {
  invariant(isSafeCount(value), "a log index is a non-negative safe integer");
  return value as LogIndex;
}

/** @returns the node id; undefined unless the string has 1-128 characters from `[A-Za-z0-9._-]` */
export function parseNodeId(text: string): NodeId | undefined {
  return NAME.test(text) ? (text as NodeId) : undefined;
}

/**
 * @returns the region id; undefined unless the string has 1-128 characters from `[A-Za-z0-9._-]`
 */
export function parseRegionId(text: string): RegionId | undefined {
  return NAME.test(text) ? (text as RegionId) : undefined;
}

/** @returns the id, or `undefined` when the text is empty, too long or not printable ASCII */
export function parseRequestId(text: string): RequestId | undefined {
  return PRINTABLE.test(text) ? (text as RequestId) : undefined;
}

export const NO_POSITION: Position = { index: 0 as LogIndex, term: 0 as Term };
