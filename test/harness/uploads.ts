import { readFileSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { ROOT } from "./nornicd.ts";
import { checkLedger, type Machine } from "./supervised.ts";

/** The files and the settings of a `Machine` whose ledger stores a file with each row. */
export const UPLOADS = {
  files: {
    "ledger.cjs": readFileSync(
      path.join(ROOT, "test/harness/workloads/uploads-application.cjs"),
      "utf8",
    ),
  },
  settings: { NORNICDB_FILES: "key,uploads" },
};

/** No write is lost, and no instance has found a row without its file, or another key. */
export async function checkUploads(machines: readonly Machine[], reader: Machine): Promise<void> {
  const damaged = machines.flatMap(({ runs }) => runs.flatMap((run) => run.printed("damaged")));
  expect(damaged).toEqual([]);
  await checkLedger(machines, reader);
}
