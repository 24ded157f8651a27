import type { Position } from "../../base/index.ts";
import type { WatchCodec } from "../../state-machine/watchers.ts";
import type { Transaction } from "../api/transactions.ts";
import type { SqliteChange } from "../api/types.ts";
import { readMetadata } from "../file/metadata.ts";
import { ROLLED_BACK } from "../format/batch.ts";
import {
  decodeCommand,
  loggedStatements,
  narrowed,
  type PackedResult,
  unpackResult,
} from "../format/command.ts";
import type { SqliteMachine } from "../replica/machine.ts";
import { parse, type SqlParams } from "../values.ts";

type State = Pick<Transaction, "query">;

/** Turns log entries into the events of `watch`. */
export function changeCodec(machine: SqliteMachine): WatchCodec<State, SqliteChange, unknown> {
  const resultOf = (value: unknown): unknown => (parse(value as string) as unknown[])[1];
  return {
    unavailable: () => machine.replacing,
    read<View>(read: (state: State) => View): { position: Position; view: View } {
      const { reader } = machine;
      const query = <R>(sql: string, params?: SqlParams): R[] =>
        reader.query(sql, params, false) as R[];
      return reader.connection.transaction(() => ({
        position: readMetadata(reader.connection).position,
        view: read({ query }),
      }))();
    },
    command({ type, data }, value) {
      const command = decodeCommand(type, data);
      if (value === undefined || command === undefined) return undefined;
      const { body } = command;
      if (body[0] === "commit" && body[2] === ROLLED_BACK) return undefined;
      if (body[0] === "call") return { kind: "transaction", name: body[1], args: body[2] };
      if (body[0] === "sql" || body[0] === "statement" || body[0] === "commit") {
        const statements = loggedStatements(command).map(([sql, params]) => ({ sql, params }));
        return {
          kind: "statements",
          statements,
          ...(body[0] === "commit" && { isInteractive: true }),
        };
      }
      if (body[0] !== "migrate" || resultOf(value) !== true) return undefined;
      return { kind: "migration", number: body[1], sql: body[2] };
    },
    result(value, change) {
      const { kind } = change;
      if (kind !== "statements") return kind === "transaction" ? resultOf(value) : undefined;
      if (change.isInteractive) return [];
      return (resultOf(value) as PackedResult[]).map((packed) => unpackResult(narrowed(packed)));
    },
  };
}
