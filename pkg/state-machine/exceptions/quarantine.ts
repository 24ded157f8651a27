import { crc32 } from "node:zlib";
import { envelopeFields } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Clock } from "../../runtime/index.ts";

/** Rebuilds may exceed half of the time by this much, or by one rebuild if that takes longer. */
const ALLOWANCE_MS = 2_000;
/** Covers the wait for the abort, during which the next suspect is still queued. */
const SUSPICION_MS = 2_000;
const SHAPES_MAX = 1_000;
const SHAPE_DEPTH_MAX = 4;
/** The fields that commonly name a command. */
const NAME_FIELDS: readonly string[] = ["op", "type", "kind"];

export const EXPECTED_ERRORS_HINT =
  "correct the exception that command_failed logs; an expected error needs no rebuild if you declare its class in errors or call reject, before any change";

/** What the abort of a suspect tells the other members. This is a log format. */
interface Suspect {
  /** The checksum of the command's shape. */
  readonly shape: number;
  /** How long the leader's previous rebuild took. */
  readonly rebuildMs: number;
}

/**
 * SM-29: limits the rebuilds for exceptions that no trial predicts. A command is *suspect* if it has
 * the shape of one that threw. Suspects enter the log one at a time, and are refused while such
 * rebuilds have taken more than half of the time.
 */
export class Quarantine {
  /** False while no command is suspect. */
  isActive = false;
  readonly #clock: Clock;
  readonly #shapes = new Set<number>();
  #rebuilding: { readonly shape: number; readonly sinceMs: number } | undefined;
  /** When the node will have served for as long as it has rebuilt. */
  #balancedAtMs = -Infinity;
  #rebuildMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @returns what to add to the abort's reason, if the command was already suspect */
  onException(command: unknown): { readonly suspect: Suspect } | undefined {
    const shape = crc32(shapeOf(command));
    const sinceMs = this.#clock.monotonicMs();
    this.#rebuilding = { shape, sinceMs };
    this.isActive = true;
    const isSuspect = this.#shapes.has(shape) && sinceMs <= this.#balancedAtMs + SUSPICION_MS;
    return isSuspect ? { suspect: { shape, rebuildMs: Math.ceil(this.#rebuildMs) } } : undefined;
  }

  /** Counts the leader's rebuild for a command that was aborted before this node reached it. */
  onSkipped(reason: Buffer, timestampMs: number): void {
    const suspect = envelopeFields(reason)?.suspect as Suspect | undefined;
    if (suspect === undefined) return;
    // A node that replays its log must not count old rebuilds as current ones.
    const ageMs = Math.max(0, this.#clock.wallMs() - timestampMs);
    this.#count(suspect, this.#clock.monotonicMs() - ageMs);
  }

  /** @param isPredictable - whether a trial now shows the exception */
  onRebuilt(isPredictable: boolean): void {
    const ended = this.#rebuilding;
    this.#rebuilding = undefined;
    if (ended === undefined || isPredictable) return;
    const { shape, sinceMs } = ended;
    this.#count({ shape, rebuildMs: this.#clock.monotonicMs() - sinceMs }, sinceMs);
  }

  #count({ shape, rebuildMs }: Suspect, sinceMs: number): void {
    this.#balancedAtMs = Math.max(this.#balancedAtMs, sinceMs) + 2 * rebuildMs;
    this.#rebuildMs = rebuildMs;
    if (this.#shapes.size === SHAPES_MAX) this.#shapes.clear();
    this.#shapes.add(shape);
    this.isActive = true;
  }

  /** @param data - a command as JSON */
  admit(data: Buffer): "pipelined" | "alone" | ReplicationError {
    const excessMs = this.#balancedAtMs - this.#clock.monotonicMs();
    if (excessMs < -SUSPICION_MS) this.#shapes.clear();
    this.isActive = this.#shapes.size > 0 || this.#rebuilding !== undefined;
    const shape = crc32(shapeOf(JSON.parse(data.toString())));
    if (!this.#shapes.has(shape)) return shape === this.#rebuilding?.shape ? "alone" : "pipelined";
    const allowanceMs = Math.max(ALLOWANCE_MS, this.#rebuildMs + 1);
    if (excessMs <= allowanceMs) return "alone";
    return new ReplicationError(
      "OVERLOADED",
      "the command was not sent: similar commands keep throwing, and each pauses all others",
      {
        retryAfterMs: Math.ceil(excessMs - allowanceMs),
        hint: EXPECTED_ERRORS_HINT,
      },
    );
  }
}

/** The command's name, and the names and types of its fields. */
function shapeOf(value: unknown, depth = 0): string {
  if (value === null) return "null";
  if (typeof value !== "object" || depth === SHAPE_DEPTH_MAX) return typeof value;
  if (Array.isArray(value)) return `[${shapeOf(value[0], depth + 1)}]`;
  const fields = Object.entries(value).map(([name, field]) => {
    const isName = depth === 0 && typeof field === "string" && NAME_FIELDS.includes(name);
    return `${name}:${isName ? field : shapeOf(field, depth + 1)}`;
  });
  return `{${fields.sort()}}`;
}
