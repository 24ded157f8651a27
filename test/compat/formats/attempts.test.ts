import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, it, onTestFinished } from "vitest";
import { openSqliteStorage } from "../../../pkg/api/storage.ts";
import { refusingArchived } from "../../../pkg/database/service/index.ts";
import { decodeEnvelope } from "../../../pkg/replication/command-envelope.ts";
import { PayloadPacker } from "../../../pkg/replication/payload.ts";
import type { ApplyResult, Entry } from "../../../pkg/replication/ports/index.ts";
import { ENTRY_LIMITS } from "../../../pkg/sqlite/limits.ts";
import { stringify } from "../../../pkg/sqlite/values.ts";
import { runAtOnce } from "../../../pkg/state-machine/capture/steps.ts";
import { defineStateMachine, reject } from "../../../pkg/state-machine/definition.ts";
import { InitialState } from "../../../pkg/state-machine/initial-state.ts";
import { JSON_COMMAND, MachineState } from "../../../pkg/state-machine/machine-state.ts";
import { ARCHIVE_LIMITS } from "../../../pkg/state-machine/request-archive.ts";
import { createMemoryStorage, encodeOperations } from "../../../pkg/storage/index.ts";
import { decodeCommand, encodeCommand } from "../../../pkg/transport/codec/command.ts";
import { Entries, type PlainCommand } from "../../contract/entries.ts";
import { override } from "../../simulation/accidents/override.ts";
import { command, Replica, sqlCommand } from "../../support/sqlite/replica.ts";
import { expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

const START_MS = Date.UTC(2026, 5);
const DAY_MS = 24 * 3_600_000;

/** A state whose `write` is refused until `unlock` has been applied. */
interface Subject {
  readonly window: number;
  readonly setup?: PlainCommand;
  readonly write: PlainCommand;
  readonly unlock: PlainCommand;
  apply(entries: readonly Entry[]): Promise<readonly ApplyResult[]> | readonly ApplyResult[];
  /** Continues from a snapshot, or from the files. */
  reload(): Promise<void> | void;
}

async function graph(isOnDisk: boolean): Promise<Subject> {
  const folder = mkdtempSync(join(tmpdir(), "attempts-"));
  const options = { rememberedRequestsMax: 50 };
  const open = async (name: string) =>
    isOnDisk
      ? openSqliteStorage({ ...options, path: join(folder, name), threads: "single" })
      : createMemoryStorage(options);
  let storage = await open("first.db");
  onTestFinished(async () => {
    await storage.close();
    rmSync(folder, { recursive: true });
  });
  return {
    window: options.rememberedRequestsMax,
    write: encodeOperations([{ op: "increment_node", id: "a", property: "n", by: 1 }]),
    unlock: encodeOperations([{ op: "put_node", id: "a", properties: { n: 0 } }]),
    apply: async (entries) => storage.applyBatch(entries),
    async reload() {
      const source = storage;
      const snapshot = await source.snapshot();
      storage = await open(`${snapshot.position.index}.db`);
      await storage.restore(snapshot.chunks());
      await snapshot.close();
      await source.close();
    },
  };
}

function stateMachine(): Subject {
  const definition = defineStateMachine({
    initial: () => ({ isOpen: false, count: 0 }),
    apply(state, op: string) {
      if (op === "unlock") state.isOpen = true;
      return state.isOpen ? ++state.count : reject("NOT_FOUND", "locked");
    },
  });
  const json = (op: string) => ({ type: JSON_COMMAND, data: Buffer.from(JSON.stringify(op)) });
  let state = new MachineState(definition, new InitialState(definition));
  return {
    window: 200_000,
    write: json("write"),
    unlock: json("unlock"),
    apply: (entries) => entries.flatMap((entry) => state.apply(entry, () => {}) ?? []),
    reload() {
      state = new MachineState(definition, runAtOnce(state.toImage()));
    },
  };
}

function sqlite(deferral: string): Subject {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const tables = `CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ${deferral})`;
  return {
    window: 200_000,
    setup: command(["migrate", 1, tables]),
    write: sqlCommand("INSERT INTO c VALUES (1)"),
    unlock: sqlCommand("INSERT INTO p VALUES (1)"),
    apply: (entries) => replica.apply(entries),
    reload: () => replica.restart(),
  };
}

/** Feeds the subject at that format level. A result is `applied`, `replayed` or the error's kind. */
async function feed(subject: Subject, level = 14) {
  const log = new Entries();
  const send = async (one: PlainCommand, RequestID = "", Attempt?: string, afterMs = 0) => {
    const Timestamp = new Date(START_MS + afterMs).toISOString();
    const [result] = await subject.apply([log.plain(one, { Timestamp, RequestID, Attempt })]);
    if (result?.ok) return result.replayed ? "replayed" : "applied";
    if (/COMMIT_UNKNOWN|OVERLOADED/.test(`${result?.code}`)) return result?.code;
    return result?.replayed ? "refusal replayed" : "refused";
  };
  const raise = (to: number) => subject.apply([log.level(to)]);
  await raise(level);
  if (subject.setup) await send(subject.setup);
  return {
    raise,
    write: (id: string, attempt?: string, afterMs?: number) =>
      send(subject.write, id, attempt, afterMs),
    unlock: () => send(subject.unlock),
    passWindow: () =>
      subject.apply(Array.from({ length: subject.window + 1 }, () => log.other("noop"))),
  };
}

function uuidAt(afterMs: number): string {
  const hex = (START_MS + afterMs).toString(16).padStart(12, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7000-8000-000000000000`;
}

describe.each([
  ["a graph in memory", () => graph(false)],
  ["a graph on disk", () => graph(true)],
  ["defineStateMachine", stateMachine],
  ["openSqlite", () => sqlite("")],
  ["openSqlite, refused at the commit", () => sqlite("DEFERRABLE INITIALLY DEFERRED")],
])("%s", (_, open) => {
  it("CL-8 SM-34 a refusal is final for its attempt, and does not use up the id", async () => {
    const subject = await open();
    const { write, unlock } = await feed(subject);
    const id = "x".repeat(128);
    for (let at = 0; at < 40; at += 1) expect(await write(id, `a${at}`)).toBe("refused");
    await unlock();
    expect(await write(id, "a0")).toBe("refusal replayed");
    await subject.reload();
    expect(await write(id, "a39")).toBe("refusal replayed");
    expect(await write(id, "b")).toBe("applied");
    for (const attempt of ["b", "c", "a1", undefined])
      expect(await write(id, attempt)).toBe("replayed");
  });

  it("SM-34 attempts and rounds apply a request once across the raise to level 14", async () => {
    const { write, unlock, raise } = await feed(await open(), 13);
    for (const id of ["early", "late", "late~2"]) expect(await write(id)).toBe("refused");
    await unlock();
    expect(await write("early", "ignored")).toBe("refusal replayed");
    expect(await write("early~2")).toBe("applied");
    await raise(14);
    expect(await write("early", "a")).toBe("replayed");
    expect(await write("late", "b")).toBe("applied");
    expect(await write("late~2")).toBe("refusal replayed");
    expect(await write("late~3")).toBe("replayed");
  });

  it("SM-35 no retry is applied again within 24 hours, whatever form its id has", async () => {
    const subject = await open();
    const { write, unlock, passWindow } = await feed(subject);
    expect([await write("round"), await write("refused", "r")]).toEqual(["refused", "refused"]);
    await unlock();
    const ids = ["payment-17", ...[0, 1_000, 2 * DAY_MS, -START_MS].map(uuidAt)];
    const firstWrites = ["first write", `ord_${"7".repeat(32)}`];
    for (const [at, id] of ids.entries()) expect(await write(id, `a${at}`)).toBe("applied");
    for (const id of [...firstWrites, "round~2", "_auto_1"])
      expect(await write(id)).toBe("applied");
    await passWindow();
    await subject.reload();
    for (const id of [...ids, ...firstWrites, "round"])
      expect(await write(id, "b", DAY_MS), id).toBe("COMMIT_UNKNOWN");
    expect(await write("hash of an old key", `c@${START_MS - 1}`, DAY_MS)).toBe("COMMIT_UNKNOWN");
    expect(await write("refused", "d", DAY_MS)).toBe("applied");
    expect(await write("_auto_1")).toBe("applied");
    expect(await write("payment-17", "e", DAY_MS + 1)).toBe("applied");
  });

  it("SM-35 a full archive refuses only new ids that do not tell their age", async () => {
    onTestFinished(override(ARCHIVE_LIMITS, { undatedIdsMax: 2 }));
    const subject = await open();
    const { write, unlock } = await feed(subject);
    expect(await write("refused", "r")).toBe("refused");
    await unlock();
    expect([await write("known", "a"), await write("last", "l")]).toEqual(["applied", "applied"]);
    await subject.reload();
    expect(await write("new", "b")).toBe("OVERLOADED");
    expect(await write(uuidAt(DAY_MS), "c")).toBe("OVERLOADED");
    expect(await write("known", "d")).toBe("replayed");
    expect(await write(uuidAt(0), "e")).toBe("applied");
    expect(await write("hash of a UUIDv7", `f@${START_MS}`)).toBe("applied");
    expect(await write("hash of a baton", "g@0")).toBe("applied");
    expect(await write(uuidAt(1))).toBe("applied");
    expect(await write("new", "h", DAY_MS)).toBe("OVERLOADED");
    expect(await write("new", "b", DAY_MS + 1)).toBe("OVERLOADED");
    expect(await write("new", "i", DAY_MS + 1)).toBe("applied");
  });
});

it("SM-35 a transaction learns before it runs that its id is archived", async () => {
  const ids = { RequestID: "r", Attempt: "a", Timestamp: new Date(START_MS).toISOString() };
  const { machine, log } = await openStateLog((path) =>
    openSqliteStorage({ path, threads: "single", rememberedRequestsMax: 1 }),
  );
  await machine.applyBatch([log.level(14), log.command([{ op: "put_node", id: "a" }], ids)]);
  const findAfter = (ms: number) =>
    refusingArchived((id) => machine.findRequest(id), { wallMs: () => START_MS + ms })("r");
  await expect(findAfter(DAY_MS)).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
  expect(await findAfter(DAY_MS + 1)).toBeUndefined();
});

it("SM-35 a transaction of openSqlite commits under no archived id, and no new one at the limit", () => {
  onTestFinished(override(ARCHIVE_LIMITS, { undatedIdsMax: 2 }));
  const leader = new Replica();
  onTestFinished(() => leader.destroy());
  const log = new Entries();
  const ids = (RequestID: string, Attempt: string, ageMs = 0) => {
    return { RequestID, Attempt, Timestamp: new Date(START_MS - ageMs).toISOString() };
  };
  const insert = "INSERT INTO t VALUES (1)";
  leader.apply([log.level(14)]);
  leader.apply([
    log.plain(command(["migrate", 1, "CREATE TABLE t (v)"])),
    log.plain(sqlCommand(insert), ids("expiring", "a", DAY_MS - 1_000)),
    log.plain(sqlCommand(insert), ids("archived", "b")),
  ]);
  leader.apply(Array.from({ length: ENTRY_LIMITS.requestsMax + 1 }, () => log.other("noop")));
  const transact = (requestId: string) => {
    const state = { lastInsertRowid: "0", changes: 0, toggled: [] };
    const { isDuplicate } = leader.writer.speculate((one) =>
      one.begin({ kind: "begin", id: "t", state, waitMs: 0, timeoutMs: 0, requestId }),
    );
    const statement = { kind: "statement", id: "t", sql: insert, params: stringify([]) } as const;
    if (!isDuplicate) leader.writer.speculate((one) => one.statement(statement));
    const commit = log.plain(command(["commit", 0]), ids(requestId, `retry of ${requestId}`));
    const logged = leader.writer.speculate((one) => one.execute([commit], "t"));
    leader.writer.discard();
    return { isDuplicate, ...leader.apply(logged)[0] };
  };
  expect(transact("archived")).toMatchObject({ isDuplicate: true, code: "COMMIT_UNKNOWN" });
  // Its statements run, because an empty commit would succeed once the id has expired.
  expect(transact("expiring")).toMatchObject({ isDuplicate: false, code: "COMMIT_UNKNOWN" });
  expect(transact("new")).toMatchObject({ isDuplicate: false, code: "OVERLOADED" });
  expect(transact(uuidAt(0))).toMatchObject({ isDuplicate: false, ok: true });
  expect(readStored(leader.file, { rows: "SELECT count(*) FROM t" })).toEqual({ "rows 1": "3" });
});

it("a leader of openSqlite executes a second attempt after the outcome of the first", () => {
  const leader = new Replica();
  onTestFinished(() => leader.destroy());
  const log = new Entries();
  leader.apply([log.level(14), log.plain(command(["migrate", 1, "CREATE TABLE t (v NOT NULL)"]))]);
  const attempts = ["NULL", "1"].map((value) =>
    log.plain(sqlCommand(`INSERT INTO t VALUES (${value})`), { RequestID: "r", Attempt: value }),
  );
  const run = (entries: readonly Entry[]) =>
    leader.apply(leader.writer.speculate((one) => one.execute(entries)));
  expect(run(attempts)).toMatchObject([{ code: "CONSTRAINT_VIOLATED" }]);
  expect(run(attempts.slice(1))).toMatchObject([{ ok: true, replayed: false }]);
});

it("SM-34 a leader of openSqlite executes a round and an attempt of one request once", () => {
  const leader = new Replica();
  onTestFinished(() => leader.destroy());
  const log = new Entries();
  const insert = (value: string, ids: object) =>
    log.plain(sqlCommand(`INSERT INTO t VALUES (${value})`), ids);
  leader.apply([log.level(14), log.plain(command(["migrate", 1, "CREATE TABLE t (v NOT NULL)"]))]);
  leader.apply([insert("NULL", { RequestID: "r" })]);
  let left = [insert("1", { RequestID: "r~2" }), insert("1", { RequestID: "r", Attempt: "a" })];
  while (left.length > 0)
    left = left.slice(leader.apply(leader.writer.speculate((one) => one.execute(left))).length);
  expect(readStored(leader.file, { rows: "SELECT count(*) FROM t" })).toEqual({ "rows 1": "1" });
});

it("format level 14 pins attempts and archived ids", async () => {
  const packer = new PayloadPacker();
  packer.add(7, Buffer.from("{}"), "2026-06-01T00:00:00Z", 'a"b', undefined, "attempt@5");
  const payload = Buffer.from(packer.take().bytes);
  expect(decodeEnvelope(payload)).toMatchObject({ requestId: 'a"b', attempt: "attempt@5" });
  expect(encodeCommand(decodeCommand(payload))).toEqual(payload);

  const ids = (attempt: string) => ({ RequestID: "payment-17", Attempt: attempt });
  const open = (path: string) => openSqliteStorage({ path, threads: "single" });
  const { machine, log, path } = await openStateLog(open);
  await machine.applyBatch([
    log.level(14),
    log.command([{ op: "delete_node", id: "a" }], ids("first")),
    log.command([{ op: "put_node", id: "a" }], ids("second")),
  ]);
  await machine.close();
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const entries = new Entries();
  replica.apply([
    entries.level(14),
    entries.plain(sqlCommand("DELETE FROM t"), ids("first")),
    entries.plain(command(["migrate", 1, "CREATE TABLE t (v)"]), ids("second")),
  ]);
  expectFixture("attempts", {
    payload,
    ...readStored(path, {
      "graph keys": "SELECT requests FROM applied",
      "graph archive": "SELECT key, hex(value) FROM meta WHERE key LIKE 'ids:%'",
    }),
    ...readStored(replica.file, {
      "sqlite keys": "SELECT log_index, id, code FROM _nornic_requests",
      "sqlite archive": "SELECT end_offset, hex(result) FROM _nornic_results",
    }),
  });

  const damage = (change: (chunk: Buffer) => void): void => {
    const database = new Database(path);
    const chunk = database.prepare("SELECT value FROM meta WHERE key LIKE 'ids:%'").pluck().get();
    change(chunk as Buffer);
    database.prepare("UPDATE meta SET value = ? WHERE key LIKE 'ids:%'").run(chunk);
    database.close();
  };
  damage((chunk) => chunk.writeUInt8(chunk.readUInt8(35) ^ 1, 35));
  await (await open(path)).close();
  damage((chunk) => chunk.fill(0, 32));
  await expect(open(path)).rejects.toThrow("the archive of request ids is corrupt");
});
