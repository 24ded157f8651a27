import type { Rejection } from "../../errors.ts";
import type { ResultRoom } from "../../session/result-room.ts";
import type { SqlParams } from "../../values.ts";
import type { Session } from "../../writer/executor.ts";

/** `id` names a read transaction. A request with an id that was not pinned runs by itself. */
export type ReadRequest = { readonly id: number } & (
  | { readonly kind: "pin" | "release" }
  | { readonly kind: "describe"; readonly sql: string }
  | {
      readonly kind: "read";
      readonly sql: string;
      readonly params: SqlParams;
      readonly session: Session;
      /** Requests `pointVersion`. */
      readonly classifies: boolean;
    }
);

export interface ReadResponse {
  readonly value?: unknown;
  readonly error?: Rejection;
  /** It is a read that was short, and whose result is small. */
  readonly isShort?: boolean;
  readonly pointVersion?: number | undefined;
}

/** The process reports progress once, when it is ready for calls. */
export type ReaderCalls = {
  /** Responds to at least the first request, and omits the rest once it has run for long. */
  run(requests: readonly ReadRequest[], room?: ResultRoom): ReadResponse[];
};
