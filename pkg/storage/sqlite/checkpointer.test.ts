import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { Checkpointer } from "./checkpointer.ts";
import { openConnection } from "./connection.ts";

/** Commits 70 transactions of about 1 MiB, and returns the largest size of the -wal file in MiB. */
function walMiB(statement: string): number {
  const directory = mkdtempSync(join(tmpdir(), "checkpointer-"));
  const path = join(directory, "graph.db");
  const [writer, other] = [openConnection(path, "write"), openConnection(path, "write")];
  onTestFinished(() => {
    for (const connection of [other, writer]) connection.close();
    rmSync(directory, { recursive: true });
  });
  const requestCheckpoint = vi.fn();
  const checkpointer = new Checkpointer(writer, { path, requestCheckpoint }, expect.unreachable);
  writer.exec("CREATE TABLE t (v); INSERT INTO t VALUES (0)");
  for (let n = 0; n < 70; n += 1) {
    writer.exec(`BEGIN; ${statement}`);
    // Under load, the other thread's checkpoint overlaps with the next transaction.
    if (requestCheckpoint.mock.calls.length > 0) other.pragma("wal_checkpoint(PASSIVE)");
    requestCheckpoint.mockClear();
    writer.exec("COMMIT");
    checkpointer.runIfDue();
  }
  return statSync(`${path}-wal`).size / 2 ** 20;
}

it("checkpoints a growing store in small steps", () => {
  expect(walMiB("INSERT INTO t VALUES (randomblob(1 << 20))")).toBeLessThan(20);
});

it("waits longer while the same pages are rewritten", () => {
  const size = walMiB("UPDATE t SET v = randomblob(1 << 20)");
  expect(size).toBeGreaterThan(64);
  expect(size).toBeLessThan(68);
});
