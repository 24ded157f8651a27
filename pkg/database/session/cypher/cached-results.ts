/**
 * The result cache of idempotent requests. A transaction with a request id commits its results in a
 * `note` operation, so that a retry on any node returns them. This file is the codec of that note: only
 * the `Stored…` types have the stored field names.
 */

import { crc32 } from "node:zlib";
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/index.ts";
import type { PlanStep } from "../../cypher/index.ts";
import type { Batch, RowFormat, StatementType, Summary } from "./protocol.ts";

/** The result of one statement, as the client received it. */
export interface CachedResult {
  /** CRC32 of this statement and the preceding ones, with their parameters. */
  readonly fingerprint: number;
  readonly columns: readonly string[];
  readonly type: StatementType;
  readonly format: RowFormat;
  /** JSON, or PackStream in base64. */
  readonly rows: string;
  readonly ends: readonly number[];
  readonly summary: Summary | undefined;
}

interface StoredNote {
  /** Fingerprint of the first statement only: later parameters may depend on what was read. */
  readonly asked: number;
  readonly told?: readonly StoredResult[] | undefined;
  /** CRC32 of the full note; replaces the results when they are too long. */
  readonly sum?: number;
  /** In the claim of a batched statement: the request id under which that execution ends. */
  readonly end?: string;
}

/** Ends a batched statement that committed nothing, and frees its request id for another attempt. */
export const RELEASE_NOTE = '{"released":true}';

interface StoredResult {
  readonly asked: number;
  readonly columns: readonly string[];
  readonly type: StatementType;
  readonly format:
    | { readonly kind: "json"; readonly face: "readable" | "exact" }
    | { readonly kind: "packstream"; readonly elementIds: boolean; readonly utc: boolean };
  readonly rows: string;
  readonly ends: readonly number[];
  readonly summary: StoredSummary | undefined;
}

type StoredSummary = Omit<Summary, "plan"> & { readonly plan?: readonly StoredStep[] | undefined };

/** A stored plan lists its operators in execution order, without the root and the estimates. */
interface StoredStep {
  readonly operator: string;
  readonly details: string;
  readonly children: readonly StoredStep[];
  readonly rows?: number | undefined;
}

/** Longer results are not cached. */
const NOTE_CHARS_MAX = 32_768;

export function statementFingerprint(text: string, parameters: JsonObject, before: number): number {
  return crc32(`${text}\0${JSON.stringify(parameters)}`, before);
}

/** Notes are compared as strings, also between versions, so the order of the keys must not change. */
export function encodeNote(
  fingerprint: number,
  results: readonly CachedResult[] | undefined,
): string {
  const stored: StoredNote = { asked: fingerprint, told: results?.map(encodeResult) };
  const full = JSON.stringify(stored);
  if (full.length <= NOTE_CHARS_MAX) return full;
  return JSON.stringify({ asked: fingerprint, sum: crc32(full) } satisfies StoredNote);
}

export function encodeClaim(fingerprint: number, endKey: string): string {
  return JSON.stringify({ asked: fingerprint, end: endKey } satisfies StoredNote);
}

/** @returns undefined unless the note is the claim of a batched statement */
export function endKeyOf(note: string | undefined): string | undefined {
  return /^\{"asked":\d+,"end":"([\w-]+)"\}$/.exec(note ?? "")?.[1];
}

function encodeResult(result: CachedResult): StoredResult {
  const { columns, type, rows, ends } = result;
  const summary = result.summary && { ...result.summary, plan: encodePlan(result.summary.plan) };
  const format: StoredResult["format"] =
    result.format.kind === "json"
      ? { kind: "json", face: result.format.jsonFormat }
      : result.format;
  return { asked: result.fingerprint, columns, type, format, rows, ends, summary };
}

function decodeResult(stored: StoredResult): CachedResult {
  const { columns, type, rows, ends } = stored;
  const summary = stored.summary && {
    ...stored.summary,
    plan: stored.summary.plan && decodePlan(stored.summary.plan, columns),
  };
  const format: RowFormat =
    stored.format.kind === "json"
      ? { kind: "json", jsonFormat: stored.format.face }
      : stored.format;
  return { fingerprint: stored.asked, columns, type, format, rows, ends, summary };
}

function encodePlan(root: PlanStep | undefined): StoredStep[] | undefined {
  if (root === undefined) return undefined;
  const encode = ({ operator, details, children, rows }: PlanStep): StoredStep => ({
    operator,
    details,
    children: children.map(encode),
    rows,
  });
  const steps: StoredStep[] = [];
  for (let step = root.children[0]; step !== undefined; step = step.children[0])
    steps.unshift(encode({ ...step, children: step.children.slice(1) }));
  return steps;
}

function decodePlan(steps: readonly StoredStep[], columns: readonly string[]): PlanStep {
  const decode = ({ rows, ...step }: StoredStep, input: readonly PlanStep[]): PlanStep => ({
    ...step,
    identifiers: [],
    estimatedRows: rows ?? 0,
    ...(rows !== undefined && { rows }),
    children: [...input, ...step.children.map((child) => decode(child, []))],
  });
  const input = steps.reduce<PlanStep[]>((below, step) => [decode(step, below)], []);
  const root = { operator: "ProduceResults", details: columns.join(", "), children: [] };
  return decode({ ...root, rows: steps.at(-1)?.rows }, input);
}

/** @param result - the outcome of a command, from the idempotency cache */
export function findNote(result: JsonValue): string | undefined {
  if (!Array.isArray(result)) return undefined;
  const steps = result as readonly { readonly op: string; readonly text?: string }[];
  return steps.find(({ op }) => op === "note")?.text;
}

/**
 * @returns undefined if the results were too long to be cached
 * @throws ReplicationError `KEY_REUSED` if the note belongs to a different request
 */
export function decodeNote(note: string, fingerprint: number): readonly CachedResult[] | undefined {
  const stored: StoredNote = JSON.parse(note);
  checkFingerprint(stored.asked, fingerprint);
  return stored.told?.map(decodeResult);
}

/** Whether the note belongs to a request with this first statement. */
export function isNoteOf(note: string, fingerprint: number): boolean {
  // Not parsed, because a batch of operations can store any text as a note.
  return /^\{"asked":(\d+)[,}]/.exec(note)?.[1] === String(fingerprint);
}

export function checkFingerprint(before: number | undefined, now: number): void {
  if (before === now) return;
  const message = "this request id was used before, for other statements or parameters";
  throw new ReplicationError("KEY_REUSED", message, {
    hint: "use a new id, and prepare what goes into the parameters outside the function that is repeated",
  });
}

export function toCachedResult(
  statement: Omit<CachedResult, "rows" | "ends" | "summary">,
  batch: Batch,
): CachedResult {
  const { rows, ends, summary } = batch;
  const text = typeof rows === "string" ? rows : Buffer.from(rows).toString("base64");
  return { ...statement, rows: text, ends, summary };
}

export function toBatch({ format, rows, ends, summary }: CachedResult): Batch {
  return { rows: format.kind === "json" ? rows : Buffer.from(rows, "base64"), ends, summary };
}
