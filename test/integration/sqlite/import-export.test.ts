import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { codeBlocks } from "../../harness/runbooks/markdown.ts";
import { installPrograms } from "../../harness/runbooks/runbook.ts";
import { until, untilSucceeds } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { SqliteProcess } from "../../support/sqlite/node-process.ts";
import { project, SHELL, shellOf } from "../../support/sqlite/project.ts";

const SCHEMA = `PRAGMA user_version = 7; CREATE TABLE t (v); CREATE TABLE notes (body TEXT);
  CREATE VIRTUAL TABLE words USING fts5 (body);
  CREATE TRIGGER indexed AFTER INSERT ON notes BEGIN INSERT INTO words (rowid, body) VALUES (new.rowid, new.body); END;
  INSERT INTO notes (rowid, body) VALUES (3, 'alpha'), (90, 'beta'), (1 << 40, x'00ff');`;

/** What plain SQLite finds in a file. */
function contentOf(file: string) {
  const db = new Database(file, { readonly: true });
  const all = (sql: string) => db.prepare(sql).raw().all();
  const content = {
    schema: all("SELECT type, name, sql FROM sqlite_schema ORDER BY name"),
    notes: all("SELECT rowid, * FROM notes"),
    others: [
      "PRAGMA user_version",
      "PRAGMA integrity_check",
      "SELECT rowid FROM words('beta')",
    ].map(all),
  };
  db.close();
  return content;
}

it(
  "exports, imports, restores and leaves as the guide prints it",
  requires("sqlite3"),
  async () => {
    const guide = fs.readFileSync(`${ROOT}/docs/guides/named-database.md`, "utf8");
    const section = /## Getting data in and out[\s\S]*?\n## /.exec(guide)?.[0] ?? "";
    const [migrate, restore, leave] = codeBlocks(section).map(({ text }) => text);
    const app = project({ "shell.cjs": SHELL });
    installPrograms(app.at("bin"));
    new Database(app.at("app.db")).exec(SCHEMA).close();
    const original = contentOf(app.at("app.db"));
    const address = `127.0.0.1:${await freePorts(1)}`;
    const settings = {
      NORNICDB_SQLITE_FILE: "app.db",
      NORNICDB_ADMIN_ADDR: address,
      NORNICDB_BACKUP_URL: `file://${app.at("backup")}`,
    };
    const sh = async (script: string, more: object = { NORNICDB_ENDPOINT: address }) => {
      const env = {
        ...process.env,
        ...settings,
        ...more,
        PATH: `${app.at("bin")}:${process.env.PATH}`,
      };
      const run = promisify(execFile)("bash", ["-euo", "pipefail", "-c", script], {
        cwd: app.at("."),
        env,
      });
      return (await run).stdout;
    };
    const shell = await shellOf(app, settings);
    const columns = () => shell.evaluate(`db.prepare("SELECT * FROM notes").columns().length`);

    await sh(
      "nornicctl sqlite export first.db; nornicctl sqlite import first.db --yes; nornicctl sqlite export second.db",
    );
    expect([contentOf(app.at("first.db")), contentOf(app.at("second.db"))]).toEqual([
      original,
      original,
    ]);
    await expect(sh("nornicctl sqlite export first.db")).rejects.toThrow(/first.db exists/);
    await expect(sh("nornicctl sqlite import first.db")).rejects.toThrow(/--yes/);
    await expect(sh("nornicctl sqlite import app.db --yes")).rejects.toThrow(/cannot be imported/);

    const [exported, ...others] = migrate.split("\n");
    const position = await sh(`${exported}\necho -n $position`);
    await shell.exec("INSERT INTO t VALUES ('meanwhile')");
    await expect(sh(`position=${position}\n${others.join("\n")}`)).rejects.toThrow(
      /was written at/,
    );
    expect([await shell.evaluate("rows()"), await columns()]).toEqual(["meanwhile", "1"]);
    const [, mistake, previous] =
      /position +(\d+)\nprevious +(.*)/.exec(await sh(`rm copy.db\n${migrate}`)) ?? [];
    await shell.exec("INSERT INTO t VALUES ('later')");
    expect([await shell.evaluate("rows()"), await columns()]).toEqual(["meanwhile,later", "2"]);

    await untilSucceeds("the backup has the write after the import", () =>
      sh(`nornicctl restore --position ${Number(mistake) + 1} --sqlite-file after.db`),
    );
    expect(contentOf(app.at("after.db")).notes[0]).toEqual([3, "alpha", null]);
    await sh(`mistake=${mistake}\n${restore}`);
    expect([await shell.evaluate("rows()"), await columns()]).toEqual(["meanwhile", "1"]);
    await sh(`nornicctl sqlite import after.db --yes; nornicctl sqlite import ${previous} --yes`);
    expect([await shell.evaluate("rows()"), await columns()]).toEqual(["meanwhile", "1"]);

    await expect(sh(leave, {})).rejects.toThrow(/locked|running/);
    await shell.stop();
    // As after a power failure, the replica lacks a write that the log has.
    fs.cpSync(app.at("app.db.nornic/sqlite"), app.at("synced"), { recursive: true });
    const last = await shellOf(app, settings);
    await last.exec("INSERT INTO t VALUES ('last')");
    await last.stop("SIGKILL");
    fs.rmSync(app.at("app.db.nornic/sqlite"), { recursive: true });
    fs.renameSync(app.at("synced"), app.at("app.db.nornic/sqlite"));
    expect(await sh(`nornicctl sqlite export stopped.db\n${leave}`, {})).not.toContain("warning");
    for (const file of ["stopped.db", "app.db"]) {
      expect(contentOf(app.at(file))).toEqual(original);
      expect(await sh(`sqlite3 ${file} 'SELECT v FROM t'`)).toBe("meanwhile\nlast\n");
    }
    await expect(sh(leave, {})).rejects.toThrow(/is not a guard/);
  },
);

for (const stage of ["upload", "check", "install"] as const)
  it(
    `IM-1 an import under load survives a kill of the leader in its ${stage}`,
    repetition(stage !== "upload"),
    async () => {
      const ports = await freePorts(3);
      const envs = (await clusterEnvironments("raft")).map((env, at) => ({
        ...env,
        NORNICDB_ADMIN_ADDR: `127.0.0.1:${ports[at]}`,
      }));
      const migrations = ["CREATE TABLE t (v); CREATE TABLE big (b)"];
      const nodes = envs.map((env) => new SqliteProcess(env, { migrations }));
      await Promise.all(nodes.map((node) => node.call("ready")));
      const at = await until("a leader", async () => {
        const roles = await Promise.all(nodes.map((node) => node.call("isLeader")));
        return roles.includes(true) && String(roles.indexOf(true));
      }).then(Number);
      const follower = nodes[(at + 1) % 3];
      const app = project({});
      const rows =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 12) SELECT randomblob(1e6) FROM n";
      new Database(app.at("new.db"))
        .exec(`${migrations[0]}; INSERT INTO t VALUES ('new'); INSERT INTO big ${rows}`)
        .close();

      let isLoading = true;
      const acknowledged: { index: number; v: string }[] = [];
      const load = (async () => {
        for (let n = 0; isLoading; n += 1) {
          const receipt = await follower
            .call("execute", "INSERT INTO t VALUES (?)", [`w${n}`])
            .catch(({ code }) => void expect(["COMMIT_UNKNOWN", "NO_LEADER"]).toContain(code));
          if (receipt) acknowledged.push({ index: receipt.index, v: `w${n}` });
        }
      })();
      const endpoints = [0, 1, 2].map((step) => envs[(at + step) % 3].NORNICDB_ADMIN_ADDR).join();
      const imported = app.run({}, [
        NORNICCTL,
        "--json",
        "--endpoint",
        endpoints,
        "sqlite",
        "import",
        "new.db",
        "--yes",
      ]);
      const directory = `${envs[at].NORNICDB_DATA_DIR}/sqlite`;
      const sizeOf = (name: string) =>
        fs.statSync(`${directory}/${name}`, { throwIfNoEntry: false })?.size ?? 0;
      const hasReached = {
        check: () => acknowledged.length > 5,
        upload: () => sizeOf("main.db") + sizeOf("main.db-wal") > 8e6,
        install: () =>
          fs.readdirSync(directory).some((name) => /^(temporary|before-import)-/.test(name)),
      };
      await until(`the ${stage}`, hasReached[stage]);
      await nodes[at].kill();
      const { exit, out } = await imported;
      expect(exit).toBe(0);
      const { position } = JSON.parse(out);
      await until("writes resume", () => (acknowledged.at(-1)?.index ?? 0) > position);
      isLoading = false;
      await load;

      nodes[at] = new SqliteProcess(envs[at], { migrations });
      await nodes[at].call("ready");
      const later = acknowledged.filter(({ index }) => index > position).map(({ v }) => v);
      const earlier = acknowledged.filter(({ index }) => index < position).map(({ v }) => v);
      const sql = "SELECT (SELECT json_group_array(v) FROM t) AS t, count(*) AS big FROM big";
      const contents = await Promise.all(
        nodes.map((node) => node.call("query", sql, [], { level: "QUORUM" })),
      );
      expect(contents).toEqual([contents[0], contents[0], contents[0]]);
      const values = JSON.parse(contents[0][0].t);
      expect([contents[0][0].big, values.filter((v: string) => earlier.includes(v))]).toEqual([
        12,
        [],
      ]);
      expect(values).toEqual(expect.arrayContaining(["new", ...later]));

      await follower.kill();
      const dataDir = envs[(at + 1) % 3].NORNICDB_DATA_DIR;
      const stopped = await app.run({}, [
        NORNICCTL,
        "sqlite",
        "export",
        "member.db",
        "--data-dir",
        dataDir,
      ]);
      expect(stopped).toMatchObject({
        exit: 0,
        out: expect.stringContaining("may lack acknowledged writes"),
      });
    },
  );
