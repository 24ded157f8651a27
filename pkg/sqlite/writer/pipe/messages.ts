/**
 * A pipe is a pair of named pipes from an application's thread to a thread of its node. It is the only
 * channel to another process on which Node.js can block. A request is a frame, and a response a line.
 */

import path from "node:path";
import { toFrame } from "../../format/frames.ts";
import type { LocalStatement, StatementResponse } from "../../format/gate-protocol.ts";

export const NEWLINE = 0x0a;
const TAB = 0x09;
export const PIPE_BYTES = 64 * 1024;

export interface PipeFiles {
  readonly requests: string;
  readonly responses: string;
}

export function pipeFiles(directory: string, name: string): PipeFiles {
  const base = path.join(directory, name);
  return { requests: `${base}.requests`, responses: `${base}.responses` };
}

/** The parameters and a result are encoded already. */
export function encodeRequest({ id, sql, params, rowsMax }: LocalStatement): Buffer {
  return toFrame(params, `${JSON.stringify([id, sql, rowsMax ?? 0])}\t`);
}

export function decodeRequest(bytes: Buffer): LocalStatement {
  const end = bytes.indexOf(TAB);
  const [id, sql, rowsMax] = JSON.parse(bytes.toString("utf8", 0, end)) as [string, string, number];
  const request = { kind: "statement", id, sql, params: bytes.subarray(end + 1) } as const;
  return rowsMax === 0 ? request : { ...request, rowsMax };
}

export function encodeResponse(response: StatementResponse): string {
  return typeof response === "string" ? response : JSON.stringify(response);
}

export function decodeResponse(line: string): StatementResponse {
  return line.startsWith("[") ? line : JSON.parse(line);
}
