import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { onTestFinished } from "vitest";
import type { ApplyResult, StateMachine } from "../../../pkg/replication/ports/index.ts";
import { Entries, type PlainCommand } from "../../contract/entries.ts";
import type { Cases } from "./fixture.ts";

type Machine = Pick<StateMachine, "applyBatch" | "close">;

/** A state machine in a temporary directory, with a log that feeds it one entry at a time. */
export async function openStateLog<M extends Machine>(open: (path: string) => Promise<M>) {
  const folder = mkdtempSync(join(tmpdir(), "formats-"));
  const path = join(folder, "state.db");
  const machine = await open(path);
  const log = new Entries();
  onTestFinished(async () => {
    await machine.close();
    rmSync(folder, { recursive: true });
  });
  return {
    machine,
    log,
    path,
    raiseLevel: (level: number) => machine.applyBatch([log.level(level)]),
    apply: async (command: PlainCommand, requestId?: string) => {
      const entry = log.plain(command, requestId === undefined ? {} : { RequestID: requestId });
      return (await machine.applyBatch([entry]))[0] as ApplyResult;
    },
  };
}

/** The rows that each query finds in the SQLite file, as `NAME 1`, `NAME 2`, and so on. */
export function readStored(path: string, queries: Readonly<Record<string, string>>): Cases {
  const database = new Database(path, { readonly: true });
  try {
    const cases: Cases = {};
    for (const [name, query] of Object.entries(queries)) {
      const rows = database.prepare(query).raw().all() as readonly unknown[][];
      for (const [at, row] of rows.entries()) cases[`${name} ${at + 1}`] = row.join(" | ");
    }
    return cases;
  } finally {
    database.close();
  }
}
