import { expect, it, onTestFinished } from "vitest";
import { selectAll, withConnection } from "../../../pkg/sqlite/connection.js";
import { Entries } from "../../contract/entries.js";
import { command, Replica, sqlCommand } from "../../support/sqlite/replica.js";
import { type Cases, expectFixture } from "./fixture.js";

it("pins the commands, results, internal tables and checksums of openSqlite", async () => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  const commands = {
    declare: command(["declare", 1, ["f"], false]),
    migrate: command(["migrate", 1, "CREATE TABLE t (v NOT NULL)"]),
    values: sqlCommand({
      sql: "INSERT INTO t VALUES (?), (?), (?), (?) RETURNING v",
      params: [2n ** 60n, -Infinity, "ö", Buffer.from([0, 255])],
    }),
    functions: sqlCommand("SELECT random(), randomblob(4), datetime()"),
    failure: sqlCommand("INSERT INTO t VALUES (NULL)"),
    call: command(["call", "g", { $: undefined }]),
    chunk: command(["chunk", "c0", 0], Buffer.from("SQLite")),
    adopt: command(["adopt", "c0", 1]),
  };
  const cases: Cases = {};
  for (const [name, one] of Object.entries(commands)) {
    const [result] = replica.apply([log.plain(one, { RequestID: name })]);
    expect(one.type).toBe(129);
    cases[name] = one.data;
    cases[`${name} result`] = `${result?.ok ? result.value : result?.code}`;
  }
  for (const source of [
    "sql FROM sqlite_schema",
    "* FROM _nornic_state",
    "* FROM _nornic_migrations",
  ]) {
    cases[source] = JSON.stringify(
      withConnection(replica.file, (one) => selectAll(one, `SELECT ${source}`)),
    );
  }
  cases.checksums = await replica.checksums();
  cases.sample = await replica.checksums([[0, 1]]);
  expectFixture("application-sqlite", cases);
});
