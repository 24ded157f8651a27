import { messageOf } from "../../base/message-of.ts";
import { ReplicationError } from "../../replication/errors.ts";
import {
  type LocalBegin,
  type LocalStatement,
  lostResponse,
  lostTransaction,
  type StatementResponse,
} from "../format/gate-protocol.ts";
import { LOCAL_RULES } from "../format/local-rules.ts";
import type { Writer } from "./writer.ts";

export type LocalHandlers = ReturnType<typeof localHandlers>;

/**
 * The calls of a transaction that runs on its own node. They bypass the write gate, so their caller
 * may have lost the lock. LT-2: such a call affects no other work, and only the gate passes a commit.
 */
export function localHandlers(writer: () => Writer) {
  const isOpen = (id: string): boolean => LOCAL_RULES.isOwner(writer().localId, id);
  return {
    /** @returns the last command that the transaction sees; undefined if it must run on the leader */
    beginLocal(request: LocalBegin): number | undefined {
      if (request.engine !== writer().engine) return undefined;
      const commandIndex = writer().speculate((one) => one.beginLocal(request));
      if (commandIndex !== undefined) writer().statements.begin(request.id);
      return commandIndex;
    },

    /** Never throws. */
    localStatement(request: LocalStatement): StatementResponse {
      if (!isOpen(request.id)) return lostResponse();
      try {
        return writer().statements.count(() => writer().speculate((one) => one.statement(request)));
      } catch (error) {
        return failureResponse(error);
      }
    },

    /** Rolls the transaction back. @returns what the leader needs to repeat it */
    finishLocal(id: string): Uint8Array {
      if (!isOpen(id)) throw lostTransaction();
      return writer().speculate((one) => one.takeTranscript());
    },

    endLocal(id: string): void {
      if (isOpen(id)) writer().discard();
    },
  };
}

function failureResponse(error: unknown): StatementResponse {
  const isLoss = error instanceof ReplicationError && error.code === "CONFLICT";
  return lostResponse(isLoss ? error : lostTransaction(messageOf(error)));
}
