import { toLogIndex, toTerm } from "../../pkg/base/index.ts";
import type { Entry } from "../../pkg/replication/ports/index.ts";
import { encodeOperations, type Operation } from "../../pkg/storage/index.ts";

/** A command in the form that `Replicator.apply` accepts. */
export interface PlainCommand {
  readonly type: number;
  readonly data: Uint8Array;
}

/** Builds log entries with consecutive indexes. */
export class Entries {
  #index = 0;

  constructor(after = 0) {
    this.#index = after;
  }

  /** An entry with a graph command. */
  command(operations: readonly Operation[], more: CommandFields = {}): Entry {
    return this.plain(encodeOperations(operations), more);
  }

  plain({ type, data }: PlainCommand, more: CommandFields = {}): Entry {
    return this.raw({ Type: type, Data: Buffer.from(data).toString("base64"), ...more });
  }

  raw(envelope: Readonly<Record<string, unknown>>): Entry {
    return this.bytes(JSON.stringify({ Timestamp: "2026-01-02T03:04:05Z", ...envelope }));
  }

  bytes(payload: string): Entry {
    return this.#next("command", payload);
  }

  other(kind: "noop" | "config" | "marker"): Entry {
    return this.#next(kind, "");
  }

  /** Raises the format level. */
  level(level: number): Entry {
    return this.#next("level", JSON.stringify({ level }));
  }

  #next(kind: Entry["kind"], payload: string): Entry {
    this.#index += 1;
    return { index: toLogIndex(this.#index), term: toTerm(1), kind, payload: Buffer.from(payload) };
  }
}

interface CommandFields {
  readonly RequestID?: string;
  readonly Attempt?: string | undefined;
  readonly Timestamp?: string;
}
