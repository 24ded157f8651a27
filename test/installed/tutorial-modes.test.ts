/** Run by `npm run package -- --tutorial`, in a network namespace, so the default ports are free. */

import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../harness/access.ts";
import { inTerminal } from "../harness/runbooks/project.ts";
import { SEATS_PROGRAM } from "./programs.ts";

const cwd = process.env.INSTALLED_PROJECT as string;
const NODES = { standalone: 1, ha_standby: 2, raft: 3, multi_region: 2 };

/** The service of `seats.mjs`, in a program that does not mention this package. */
const PLAIN_PROGRAM = `
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Database from "better-sqlite3";
const db = new Database("seats.db");
db.exec("CREATE TABLE IF NOT EXISTS seats (seat TEXT PRIMARY KEY, owner TEXT)");
const sell = db.transaction((seat, owner) =>
  db.prepare("INSERT OR IGNORE INTO seats VALUES (?, ?)").run(seat, owner).changes === 0
    ? { code: "CONFLICT" }
    : db.prepare("SELECT count(*) AS sold FROM seats").get());
const list = () => Object.fromEntries(db.prepare("SELECT * FROM seats").raw().all());
createServer(async (request, response) => {
  const body = request.method === "POST" ? sell(request.url.slice(1), await text(request)) : list();
  response.end(JSON.stringify(body));
}).listen(process.env.PORT, "127.0.0.1", () => console.log("listening on port " + process.env.PORT));`;

const PROGRAMS = [
  "seats.mjs",
  "-- env NORNICDB_SQLITE_FILE=seats.db node --import nornic-replication/register plain.mjs",
];

async function request(port: number, seat = "", owner?: string): Promise<unknown> {
  const init = owner === undefined ? {} : { method: "POST", body: owner };
  return (await fetch(`http://127.0.0.1:${port}/${seat}`, init)).json();
}

describe.each(PROGRAMS)("%s", (program) => {
  it.each(Object.entries(NODES))("runs unchanged in %s", async (mode, count) => {
    writeFileSync(path.join(cwd, "seats.mjs"), SEATS_PROGRAM);
    writeFileSync(path.join(cwd, "plain.mjs"), PLAIN_PROGRAM);
    const dataDir = testDirectory();
    const options = `--mode ${mode} --data-dir ${dataDir}`;
    const launcher = inTerminal(cwd, `npx nornic-replication cluster ${options} ${program}`);
    const ports = Array.from({ length: count }, (_, at) => 8080 + at);
    await launcher.waitFor("the cluster is ready");
    for (const port of ports) await launcher.waitFor(`listening on port ${port}`);

    const owners: Record<string, string> = {};
    const sellEverywhere = async (): Promise<void> => {
      for (const port of ports) {
        const sold = Object.keys(owners).length + 1;
        const seat = `${sold}A`;
        owners[seat] = `buyer at ${port}`;
        expect(await request(port, seat, owners[seat])).toEqual({ sold });
        for (const other of ports) {
          expect(await request(other, seat, "too late")).toMatchObject({ code: "CONFLICT" });
          expect(await request(other)).toEqual(owners);
        }
      }
    };
    await sellEverywhere();
    if (mode !== "multi_region") return;
    expect(readFileSync(path.join(dataDir, "us1.env"), "utf8")).toContain("PRIMARY_REGION=eu");
    await inTerminal(cwd, "npx nornicctl region promote us").waitFor("us is now the primary");
    await sellEverywhere();
  });
});
