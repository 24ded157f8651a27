/** Run by `npm run package -- --tutorial`, in a network namespace, so the default ports are free. */

import { writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@libsql/client/http";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../harness/access.ts";
import { inTerminal, POLLS_MAX } from "../harness/runbooks/project.ts";
import { until } from "../harness/until.ts";
import { GRAPH_PROGRAM, SEATS_PROGRAM } from "./programs.ts";

const cwd = process.env.INSTALLED_PROJECT as string;
const PORTS = [8080, 8081, 8082];
const URLS = PORTS.map((port) => `http://127.0.0.1:${port}`);
const WRITES_PER_PHASE = 60;

const SQLITE_PROGRAM = `
import { openSqlite } from "nornic-replication/sqlite";
const settings = { "hrana.addr": "127.0.0.1:" + process.env.PORT };
const db = await openSqlite({ env: process.env, settings, migrations: ["CREATE TABLE t (k, v)"] });
console.log("listening on port " + process.env.PORT);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => db.close());`;

async function request(url: string, body?: string): Promise<string> {
  const response = await fetch(url, { method: body ? "POST" : "GET", body });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text.trim();
}

const post = (url: string, key: string) => request(`${url}/${key}`, `value of ${key}`);
const execute = (url: string, sql: string, ...args: string[]) =>
  createClient({ url }).execute(sql, args);

const PROGRAMS = [
  {
    file: "graph.mjs",
    text: GRAPH_PROGRAM,
    write: post,
    read: (url, key) => request(`${url}/${key}`),
  },
  {
    file: "seats.mjs",
    text: SEATS_PROGRAM,
    write: post,
    read: async (url, key) => JSON.parse(await request(url))[key],
  },
  {
    file: "libsql.mjs",
    text: SQLITE_PROGRAM,
    write: (url, key) => execute(url, "INSERT INTO t VALUES (?, ?)", key, `value of ${key}`),
    read: async (url, key) =>
      (await execute(url, "SELECT group_concat(v) FROM t WHERE k = ?", key)).rows[0][0],
  },
];

describe.each(["node", "node --watch"])("on three nodes under %s", (node) => {
  it.each(PROGRAMS)(
    "$file loses no write when its leader is killed",
    async ({ file, text, write, read }) => {
      writeFileSync(path.join(cwd, file), text);
      const dataDir = `--data-dir ${testDirectory()}`;
      const cluster = (args: string) => inTerminal(cwd, `npx nornic-replication cluster ${args}`);
      const launcher = cluster(`${dataDir} -- ${node} ${file}`);
      await launcher.waitFor("the cluster is ready");
      for (const port of PORTS) await launcher.waitFor(`listening on port ${port}`);

      const acknowledged: string[] = [];
      const failed = new Set<string>();
      let isWriting = true;
      const writers = URLS.map(async (url, writer) => {
        for (let n = 0; isWriting; n += 1) {
          const key = `${writer}-${n}`;
          await write(url, key).then(
            () => acknowledged.push(key),
            () => failed.add(url),
          );
          await sleep(20);
        }
      });
      const awaitWrites = (count = acknowledged.length + WRITES_PER_PHASE) =>
        until(`${count} writes succeed`, async () => acknowledged.length >= count, POLLS_MAX);
      try {
        await awaitWrites();
        expect([...failed]).toEqual([]);
        await cluster(`kill leader ${dataDir}`).waitFor("is the new leader");
        await awaitWrites();
      } finally {
        isWriting = false;
        await Promise.all(writers);
      }
      expect(failed.size, "the killed node refuses writes").toBeGreaterThan(0);

      await cluster(`restart ${dataDir}`).waitFor("the cluster is ready");
      const starts = () => launcher.output().split("listening on port").length - 1;
      await until("the restarted program listens", async () => starts() > PORTS.length, POLLS_MAX);
      for (const url of URLS) {
        for (let at = 0; at < acknowledged.length; at += WRITES_PER_PHASE) {
          const keys = acknowledged.slice(at, at + WRITES_PER_PHASE);
          const values = await Promise.all(keys.map((key) => read(url, key)));
          expect(values).toEqual(keys.map((key) => `value of ${key}`));
        }
      }
    },
  );
});
