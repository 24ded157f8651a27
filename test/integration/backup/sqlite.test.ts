import { chownSync, readdirSync, statSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { runNode } from "../../harness/run-program.ts";
import { run } from "../../support/nornicctl.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";

const NOBODY = 65_534;

function newNode() {
  const [backup, dataDir] = [scratchDirectory(), scratchDirectory()];
  const env = { NORNICDB_DATA_DIR: dataDir, NORNICDB_BACKUP_URL: pathToFileURL(backup).href };
  return { backup, dataDir, env };
}

const pathsIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true }).map((name) => path.join(directory, name));

async function restoredColumn({ NORNICDB_BACKUP_URL: url }, sql: string, ...target: string[]) {
  const file = path.join(scratchDirectory(), "restored.db");
  const args = ["restore", "--from", url, "--sqlite-file", file, ...target];
  const { code, err } = await runNode([NORNICCTL, ...args]);
  expect(code, err).toBe(0);
  const restored = new Database(file);
  const values = restored.prepare(sql).pluck().all();
  restored.close();
  return values;
}

it("backup log shows the SQL, and with it the position before a mistake", async () => {
  const { env } = newNode();
  const transactions = {
    edit: (tx, id) => void tx.execute("UPDATE notes SET body = 'edited' WHERE id = ?", [id]),
  };
  const migrations = ["CREATE TABLE notes (id INTEGER PRIMARY KEY, body)"];
  const db = await open({ env, migrations, version: 1, transactions });
  await db.execute("INSERT INTO notes VALUES (?, ?)", [1n, "it's \u001b[31m"]);
  await expect(db.execute("INSERT INTO notes VALUES (1, 'again')")).rejects.toThrow("UNIQUE");
  await db.transaction("edit", 7n);
  await db.transaction(async (tx) => {
    await tx.execute("INSERT INTO notes VALUES (2, ?)", ["x".repeat(1_000)]);
    await tx.execute("DELETE FROM notes");
  });
  await db.close();

  const { out } = await run(["backup", "log"], env);
  expect(out).toContain("CREATE TABLE notes");
  expect(out).toContain("INSERT INTO notes VALUES (1, ('it''s ' || char(27)");
  expect(out).not.toContain("\u001b");
  expect(out).toMatch(/-- rejected, so nothing was changed:\n +INSERT .*'again'/);
  expect(out).toMatch(/-- function "edit"\n +UPDATE notes SET body = 'edited' WHERE id = 7/);
  const [, position] = /^(\d+) .* BEGIN;\n +INSERT .*x…\n +DELETE FROM notes;\n +COMMIT;$/m.exec(
    out,
  );
  const { transactions: listed } = JSON.parse((await run(["backup", "log", "--json"], env)).out);
  expect(listed.at(-1)).toMatchObject({
    position: Number(position),
    command: expect.stringContaining(`'${"x".repeat(1_000)}');\nDELETE FROM notes;`),
    rejected: false,
  });
  expect((await run(["backup", "log", "--min-deleted", "1"], env)).err).toContain("for DELETE");

  const ids = await restoredColumn(env, "SELECT id FROM notes", "--before", position);
  expect(ids).toEqual([1]);
});

it("the backup of an adoption is complete, although its log is dropped", async () => {
  const { dataDir, env } = newNode();
  const from = path.join(scratchDirectory(), "app.db");
  new Database(from).exec("CREATE TABLE t AS SELECT randomblob(6e6) AS bytes").close();
  const db = await open({ env, from });
  const isArchived = async () => {
    const { backup, lastIndex } = await db.health();
    return backup.archivedIndex === lastIndex;
  };
  await expect.poll(isArchived).toBe(true);
  // The backup holds the entries of its last segment, until it has a later one.
  await db.execute("INSERT INTO t VALUES (x'00')");
  const isLarge = (one: string) =>
    one.endsWith(".log") && statSync(one, { throwIfNoEntry: false })?.size > 2e6;
  await expect.poll(() => pathsIn(dataDir).filter(isLarge)).toEqual([]);
  await db.close();
  expect(await restoredColumn(env, "SELECT length(bytes) FROM t")).toEqual([6e6, 1]);
});

it("a start as root leaves the backup to its owner", requires("root"), async () => {
  const { backup, env } = newNode();
  chownSync(backup, NOBODY, NOBODY);
  const db = await open({ env, migrations: ["CREATE TABLE t (n)"] });
  await db.execute("INSERT INTO t VALUES (1)");
  await db.close();
  expect(pathsIn(backup).filter((one) => statSync(one).uid !== NOBODY)).toEqual([]);
  expect((await run(["doctor"], env)).out).not.toContain("belongs to root");

  const directory = pathsIn(backup).findLast((one) => statSync(one).isDirectory());
  chownSync(directory, 0, 0);
  const { exit, out } = await run(["doctor"], env);
  expect(out).toContain(`${directory} belongs to root`);
  expect(out).toContain(`chown -R ${NOBODY} ${backup}`);
  expect(exit).not.toBe(0);
});
