import { crc32 } from "node:zlib";
import type { JsonObject, JsonValue, Position } from "../base/index.js";
import { ReplicationError } from "../replication/index.js";
import type { Batch, RowFormat, StatementType, Summary } from "./protocol.js";

/** What a client was told of one statement. */
export interface Told {
  /** Sum of this statement and those before it, with their parameters. */
  readonly asked: number;
  readonly columns: readonly string[];
  readonly type: StatementType;
  readonly format: RowFormat;
  /** JSON, or bytes in base64. */
  readonly rows: string;
  readonly ends: readonly number[];
  readonly summary: Summary | undefined;
}

/** What is kept of a transaction under its request id, so that whoever repeats it is told the same. */
interface Kept {
  /** Of the first statement: parameters of later ones may come from what was read. */
  readonly asked: number;
  readonly told?: readonly Told[];
  /** In its place when it was too long. */
  readonly sum?: number;
}

/** A transaction that took effect, and is asked for again. */
export interface Retold {
  readonly position: Position;
  readonly told: readonly Told[];
}

/** Characters of a note; longer answers are not kept. */
const NOTE_CHARS_MAX = 32_768;

export function askedSum(text: string, parameters: JsonObject, before: number): number {
  return crc32(`${text}\0${JSON.stringify(parameters)}`, before);
}

export function noteOf(asked: number, told: readonly Told[] | undefined): string {
  const whole = JSON.stringify({ asked, told } satisfies Kept | { told: undefined });
  if (whole.length <= NOTE_CHARS_MAX) return whole;
  return JSON.stringify({ asked, sum: crc32(whole) } satisfies Kept);
}

/** @param result - what the state remembers of a command */
export function noteIn(result: JsonValue): string | undefined {
  const steps = result as unknown as readonly { readonly op: string; readonly text?: string }[];
  return steps.find(({ op }) => op === "note")?.text;
}

/**
 * @returns undefined if it was too long to be kept
 * @throws ReplicationError `KEY_REUSED` when the request was another one
 */
export function toldIn(note: string, asked: number): readonly Told[] | undefined {
  const kept: Kept = JSON.parse(note);
  checkAsked(kept.asked, asked);
  return kept.told;
}

export function checkAsked(before: number | undefined, now: number): void {
  if (before === now) return;
  const message = "this request id was used before, for other statements or parameters";
  throw new ReplicationError("KEY_REUSED", message, {
    hint: "use a new id, and prepare what goes into the parameters outside the function that is repeated",
  });
}

export function toTold(statement: Omit<Told, "rows" | "ends" | "summary">, batch: Batch): Told {
  const { rows, ends, summary } = batch;
  const text = typeof rows === "string" ? rows : Buffer.from(rows).toString("base64");
  return { ...statement, rows: text, ends, summary };
}

export function toBatch({ format, rows, ends, summary }: Told): Batch {
  return { rows: format.kind === "json" ? rows : Buffer.from(rows, "base64"), ends, summary };
}
