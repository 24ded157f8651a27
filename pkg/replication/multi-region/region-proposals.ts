import type { JsonValue, RequestId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Write, WriteResult } from "../mode/tickets.ts";
import { PayloadPacker, toTimestamp } from "../payload.ts";
import type { EncodeRegionOperation, RegionOperation } from "./operations.ts";

export interface RegionProposalsDeps {
  readonly clock: Clock;
  readonly encode: EncodeRegionOperation;
  /** Proposes the write to the local Raft log. */
  append(write: Write): void;
}

export type OperationOutcome =
  | { readonly ok: true; readonly value: JsonValue }
  | { readonly ok: false; readonly error: ReplicationError };

/** Region operations are idempotent, so they need no deduplication. */
const NO_ID = "" as RequestId;

/** `done` is called once, synchronously only if the operation cannot be appended. */
export type Propose = (
  operation: RegionOperation,
  done: (outcome: OperationOutcome) => void,
) => void;

/** Encodes region operations, appends them to the local log and reports their outcomes. */
export function regionProposer({ clock, encode, append }: RegionProposalsDeps): Propose {
  const packer = new PayloadPacker();
  return (operation, done) => {
    let payload: Uint8Array;
    try {
      const { type, data } = encode(operation);
      packer.add(type, data, toTimestamp(clock.wallMs()), NO_ID);
      payload = packer.take().bytes;
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      done({ ok: false, error });
      return;
    }
    append({ payload, onResult: (answer) => done(outcomeOf(answer)) });
  };
}

function outcomeOf(answer: WriteResult): OperationOutcome {
  if ("refused" in answer) return { ok: false, error: answer.refused };
  const { result } = answer;
  if (result.ok) return { ok: true, value: result.value };
  return { ok: false, error: new ReplicationError(result.code, result.message) };
}
