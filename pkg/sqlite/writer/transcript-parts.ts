/**
 * The statements of a function may exceed the size of an entry. They are then logged in the entries
 * that directly precede the call, as one deflated text: the result on one line, and the steps.
 * Replicas keep the parts in a table, by log index, until the call is applied.
 */

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { envelopeHead, envelopeTail } from "../../replication/command-envelope.ts";
import { toTimestamp } from "../../replication/payload.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { encodeCommand, HEADER_BYTES } from "../format/command.ts";
import {
  EXECUTED_COMMAND,
  type Execution,
  encodeExecution,
  isCompressible,
  joinSteps,
  splitSteps,
  type Transcript,
} from "../format/execution.ts";
import { SQLITE_LIMITS } from "../limits.ts";

/** Negative numbers belong to an import. */
const CLEAR = "DELETE FROM _nornic_chunks WHERE number >= 0";

/** @returns the payloads of the parts, and the execution of the call that follows them */
export function splitTranscript(
  whole: Execution,
  call: { readonly data: Buffer; readonly timestampMs: number },
): { readonly parts: Buffer[]; readonly execution: Execution } {
  const { partBytes } = SQLITE_LIMITS;
  const { seed, steps } = whole.transcript as Transcript;
  const plain = Buffer.concat(joinSteps([String(whole.result), ...steps]));
  const bytes = deflateRawSync(plain, { level: isCompressible(plain) ? 1 : 0 });
  const tail = envelopeTail(toTimestamp(call.timestampMs), '""');
  const parts = Array.from({ length: Math.ceil(bytes.length / partBytes) }, (_, at) => {
    const chunk = bytes.subarray(at * partBytes, (at + 1) * partBytes);
    const command = encodeCommand(call.data.subarray(0, HEADER_BYTES), ["part", at], chunk);
    const data = encodeExecution(
      { index: whole.index + at, base: whole.base ?? 0, isolated: true },
      command,
    );
    return Buffer.from(`${envelopeHead(EXECUTED_COMMAND)}"${data.toString("base64")}"${tail}`);
  });
  const execution: Execution = {
    ...whole,
    index: whole.index + parts.length,
    isolated: true,
    transcript: { seed, steps: [] },
    result: undefined,
    parts: parts.length,
  };
  return { parts, execution };
}

export function storePart(
  connection: Connection,
  index: number,
  number: number,
  bytes: Buffer,
): void {
  // A failover can leave the parts of a call that was never logged.
  if (number === 0) connection.exec(CLEAR);
  connection.prepare("INSERT INTO _nornic_chunks VALUES (?, ?)").run(index, bytes);
}

export function hasAllParts(connection: Connection, { index, parts }: Execution): boolean {
  if (parts === undefined) return true;
  const sql = "SELECT count(*) FROM _nornic_chunks WHERE number >= ?";
  return selectColumn(connection, sql, index - parts)[0] === parts;
}

/** Removes the stored parts. @returns the execution with its result and steps */
export function joinTranscript(connection: Connection, execution: Execution): Execution {
  if (execution.parts === undefined) return execution;
  const parts = selectColumn<Buffer>(
    connection,
    "SELECT bytes FROM _nornic_chunks WHERE number >= 0 ORDER BY number",
  );
  connection.exec(CLEAR);
  return withParts(execution, parts);
}

/** Adds the result and the steps that the parts hold. */
export function withParts(execution: Execution, parts: Buffer[], bytesMax?: number): Execution {
  const bytes = inflateRawSync(Buffer.concat(parts), { maxOutputLength: bytesMax });
  const [result, ...steps] = splitSteps(bytes);
  const { seed } = execution.transcript as Transcript;
  return { ...execution, result: result as string, transcript: { seed, steps } };
}
