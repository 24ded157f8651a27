/**
 * The `libsql` driver closes its stream after each statement that it prepared without knowing of
 * an open transaction. That would end such a transaction, and `foreign_keys = OFF`. It discards its
 * baton but keeps its base URL, so the stream stays open and that URL carries the baton for one request.
 */

import type { IncomingMessage } from "node:http";
import type { Fields } from "./requests.ts";

const RESUMING = /^\/resume\/([\w.-]+)(\/.*)$/;

export interface Resumption {
  /** The listener's URL as the client knows it. */
  readonly origin: string;
  /** Present if the request's path contains it. */
  readonly baton: string | undefined;
}

/** Separates the endpoint's path from a baton that precedes it. */
export function routeOf(
  { headers, socket }: IncomingMessage,
  fullPath: string,
): { readonly path: string; readonly resumption: Resumption } {
  const [, baton, path = fullPath] = RESUMING.exec(fullPath) ?? [];
  const isSecure = "encrypted" in socket || /^https/i.test(`${headers["x-forwarded-proto"]}`);
  return {
    path,
    resumption: { origin: `${isSecure ? "https" : "http"}://${headers.host}`, baton },
  };
}

/** Whether the requests are those with which that driver runs a statement and closes its stream. */
export function isStatementAndClose(requests: readonly Fields[]): boolean {
  return requests.map(({ type }) => type).join() === "batch,get_autocommit,close";
}

/** The first fields of a response. */
export function responseHeader(
  { origin, baton: resumed }: Resumption,
  baton: string | null,
  isKeptOpen: boolean,
): string {
  if (isKeptOpen) return `"baton":null,"base_url":${JSON.stringify(`${origin}/resume/${baton}`)}`;
  const baseUrl = resumed === undefined ? null : origin;
  return `"baton":${JSON.stringify(baton)},"base_url":${JSON.stringify(baseUrl)}`;
}
