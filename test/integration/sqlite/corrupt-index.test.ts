import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import type { RaftReplicator } from "../../../pkg/api/index.ts";
import { stoppedReplica } from "../../../pkg/sqlite/replica/stopped-replica.ts";
import { Entries } from "../../contract/entries.ts";
import { clusterEnvironments, type LogLine } from "../../harness/embedded-cluster.ts";
import { repeatUntil, until, untilSucceeds } from "../../harness/until.ts";
import { open, type TestDatabase } from "../../support/sqlite/cluster.ts";
import { corruptIndex } from "../../support/sqlite/corrupt.ts";
import { command, Replica, sqlCommand } from "../../support/sqlite/replica.ts";

const SCHEMA = "CREATE TABLE t (k); CREATE INDEX i ON t (k); INSERT INTO t VALUES ('needle')";

it.each([
  ["an index", (file: string) => corruptIndex(file, "i", "needle")],
  ["an FTS5 index", (file: string) => corruptIndex(file, "f5_data", "needle")],
  ["an FTS4 index", (file: string) => corruptIndex(file, "f4_segdir", "needle")],
  [
    "an R*Tree",
    (file: string) => new Database(file).unsafeMode().exec("DELETE FROM r_rowid").close(),
  ],
])("a scrub finds corruption in %s, and no snapshot copies it", async (_, corrupt) => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const values = "VALUES ('needle'), (NULL), (''), (x'ff00fe'), (0.1), ('a' || char(0) || 'b')";
  const script = `${SCHEMA};
    CREATE VIRTUAL TABLE f5 USING fts5 (content); INSERT INTO f5 ${values};
    CREATE VIRTUAL TABLE f4 USING fts4 (k); INSERT INTO f4 ${values};
    CREATE VIRTUAL TABLE r USING rtree (id, a, b); INSERT INTO r VALUES (1, -1e999, 1e300);
    CREATE VIRTUAL TABLE stale USING fts4 (k, content=t);
    CREATE VIRTUAL TABLE stale5 USING fts5 (k, content = t);
    INSERT INTO stale5 (rowid, k) VALUES (1, 'a'), (1, 'b')`;
  expect(replica.apply([new Entries().plain(command(["migrate", 1, script]))])).toMatchObject([
    { ok: true },
  ]);
  const state = stoppedReplica(replica.file);
  expect((await state.content?.check?.())?.other).toEqual([]);
  replica.restart(() => corrupt(replica.file));
  await expect(state.snapshot()).rejects.toMatchObject({ code: "STORAGE_DAMAGED" });
  expect((await state.content?.check?.())?.other).toHaveLength(1);
});

it("a write that finds a corrupt index leaves the replica replaceable", () => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  replica.apply([log.plain(command(["migrate", 1, SCHEMA]))]);
  replica.restart(() => corruptIndex(replica.file, "i", "needle"));
  expect(() => replica.apply([log.plain(sqlCommand("DELETE FROM t WHERE rowid = 1"))])).toThrow(
    "SQLITE_CORRUPT",
  );
  expect(replica.writer.flush().index).toBe(1);
});

it("verification repairs the index of a follower and of a leader", async () => {
  const lines: LogLine[] = [];
  const environments = await clusterEnvironments("raft");
  const nodes = await Promise.all(
    environments.map((env) => open({ env, migrations: [SCHEMA] }, lines)),
  );
  const find = (leads: boolean): Promise<TestDatabase> =>
    until("a node has the role", async () =>
      nodes.find((db) => db.replicator.isLeader() === leads),
    );
  for (const leads of [false, true]) {
    const db = await find(leads);
    await untilSucceeds("the index is checkpointed", async () =>
      corruptIndex(db.path, "i", "needle"),
    );
    await repeatUntil("the replicas are equal", async () => {
      const report = await ((await find(true)).replicator as RaftReplicator).verify();
      return report.result === "equal";
    });
    const plain = new Database(db.path, { readonly: true });
    expect(plain.pragma("integrity_check", { simple: true })).toBe("ok");
    plain.close();
  }
  expect(lines.filter(({ event }) => event === "replica_repaired")).toHaveLength(2);
});
