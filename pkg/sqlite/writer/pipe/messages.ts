/**
 * A pipe is a pair of named pipes from an application's thread to a thread of its node. It is the only
 * channel to another process on which Node.js can block. Each message is a line, which JSON permits.
 */

import path from "node:path";
import type { StatementRequest, StatementResponse } from "../../format/gate-protocol.js";

export const NEWLINE = 0x0a;
export const PIPE_BYTES = 64 * 1024;

export interface PipeFiles {
  readonly requests: string;
  readonly responses: string;
}

export function pipeFiles(directory: string, name: string): PipeFiles {
  const base = path.join(directory, name);
  return { requests: `${base}.requests`, responses: `${base}.responses` };
}

/** The parameters and a result are JSON already, and are not encoded again. */
export function encodeRequest({ id, sql, params, rowsMax }: StatementRequest): string {
  return `${JSON.stringify([id, sql, rowsMax ?? 0])}\t${params}`;
}

export function decodeRequest(line: string): StatementRequest {
  const end = line.indexOf("\t");
  const [id, sql, rowsMax] = JSON.parse(line.slice(0, end)) as [string, string, number];
  const request = { kind: "statement", id, sql, params: line.slice(end + 1) } as const;
  return rowsMax === 0 ? request : { ...request, rowsMax };
}

export function encodeResponse(response: StatementResponse): string {
  return typeof response === "string" ? response : JSON.stringify(response);
}

export function decodeResponse(line: string): StatementResponse {
  return line.startsWith("[") ? line : JSON.parse(line);
}
