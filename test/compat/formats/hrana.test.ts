import { expect, it, onTestFinished } from "vitest";
import { decodeBaton, encodeBaton } from "../../../pkg/hrana/baton-format.ts";
import { RequestIds } from "../../../pkg/hrana/request-ids.ts";
import { withConnection } from "../../../pkg/sqlite/file/connection.ts";
import { readMetadata } from "../../../pkg/sqlite/file/metadata.ts";
import { Entries } from "../../contract/entries.ts";
import { commandsOf, Replica } from "../../support/sqlite/replica.ts";
import { expectFixture } from "./fixture.ts";

// A command contains the version of SQLite, so the fixture needs a fixed one.
const { command } = commandsOf("3.53.2");

it("pins batons, derived request ids and client flags, which need level 10", () => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  const flags = command([
    "flags",
    [
      ["kept", 600_000],
      ["cleared", 1_000],
      ["cleared", 0],
    ],
  ]);
  const applyAt = (level: number) =>
    replica.apply([{ ...log.bytes(`{"level":${level}}`), kind: "level" }, log.plain(flags)]).at(-1);
  expect(applyAt(9)).toMatchObject({
    code: "INVALID",
    message: "the command is not one of openSqlite",
  });
  expect(applyAt(10)).toMatchObject({ ok: true });
  replica.crash();
  const { clientFlags, timestampMs } = withConnection(replica.file, readMetadata);
  expect(clientFlags).toEqual([["kept", timestampMs + 600_000]]);

  const connection = {
    changes: 1,
    lastInsertRowid: "2",
    toggled: ["foreign_keys"],
    isQueryOnly: false,
    busyMs: 3,
    hasFailedCommit: false,
  };
  const baton = { held: { node: "a", key: "k" }, connection, transaction: {}, lostCounters: [] };
  const complete = { ...baton, unsetCounters: ["changes"] };
  expect(decodeBaton(encodeBaton(complete))).toEqual(complete);
  const ids = new RequestIds("ada", "key", Buffer.from("{}"), []);
  expectFixture("hrana", {
    flags: flags.data,
    baton: encodeBaton(baton),
    write: ids.ofWrite("/0").requestId,
    commit: ids.ofCommit(undefined).requestId,
  });
});
