import {
  type PackedEntries,
  packEntries,
  unpackEntries,
} from "../../state-machine/packed-entries.ts";
import type { BeginRequest, StatementRequest } from "../format/gate-protocol.ts";
import type { Writer } from "./writer.ts";

export type GateHandlers = ReturnType<typeof gateHandlers>;

/** The calls of the leader's write gate, which do not pass through the application's thread. */
export function gateHandlers(writer: Writer) {
  return {
    execute: (packed: PackedEntries, transaction: string | undefined) =>
      writer.speculate((speculation) => ({
        entries: packEntries(speculation.execute(unpackEntries(packed), transaction)),
        isLocked: speculation.isLocked,
        parts: speculation.parts,
        mayBeStale: speculation.mayBeStale,
      })),
    begin: (request: BeginRequest) => writer.speculate((one) => one.begin(request)),
    statement: (request: StatementRequest) =>
      writer.statements.serve(() => writer.speculate((one) => one.statement(request))),
    /** LT-2: a local transaction of the next holder may have overtaken this call. */
    discard(transaction: string | undefined): void {
      if ((writer.localId ?? transaction) === transaction) writer.discard();
    },
    statementCounter: () => writer.statements.memory,
  };
}
