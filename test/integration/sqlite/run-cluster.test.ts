import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NORNICD } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { checkLedger, LEDGER, Machine, nextWriter } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";

const KNEX = "node node_modules/knex/bin/cli.js";
const migration = (change: string) =>
  `exports.up = (knex) => knex.schema.${change}; exports.down = () => {};`;
const KNEX_FILES = {
  "knexfile.js": `module.exports = { client: "better-sqlite3", connection: { filename: "app.db" }, useNullAsDefault: true };`,
  "migrations/1.js": migration(`createTable("visits", (table) => table.increments())`),
  // Knex connects at the first request.
  "app.js": `const knex = require("knex")(require("./knexfile"));
    require("http").createServer(async (request, response) => {
      const [row] = await knex("visits").insert({}).returning("*");
      response.end(JSON.stringify(row));
    }).listen(process.env.PORT, "127.0.0.1", () => console.log("listening"));`,
};

it("RN-1 RN-2 moves the instance at a planned stop and after a kill, without loss", async () => {
  const machines = (await clusterEnvironments("raft")).map((env) => new Machine(env));
  for (const machine of machines) machine.run(LEDGER);
  const stopped = await nextWriter(machines);
  expect(await stopped.current.signal("SIGTERM")).toBe(0);
  expect(stopped.current.lines.at(-1)).toMatch(/^acknowledged .*farewell/);
  await stopped.run(LEDGER).prints("[application_standby]");
  const killed = await nextWriter(machines);
  await killed.current.signal("SIGKILL");
  await checkLedger(machines, await nextWriter(machines));
});

it("RN-8 keeps the instance through a lapse of the lease", requires("linux"), async () => {
  // Without an arbiter, the standby's responses are the primary's lease.
  const settings = { NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200", NORNICDB_CLUSTER_HA_LEASE_TTL: "1s" };
  const machines = (await clusterEnvironments("ha_standby", settings)).map(
    (one) => new Machine(one),
  );
  for (const machine of machines) machine.run(["sh", "-c", "node ledger.cjs; exit $?"]);
  const active = await nextWriter(machines);
  const standby = machines.find((one) => one !== active).current.child;
  const state = () => readFileSync(`/proc/${active.instance.pid}/stat`, "latin1").split(" ")[2];
  standby.kill("SIGSTOP");
  await until("the instance is suspended", async () => state() === "T");
  standby.kill("SIGCONT");
  await active.current.prints("[application_resumed]");
  expect(await nextWriter(machines)).toBe(active);
  expect(active.current.printed("started")).toHaveLength(1);
  expect(active.current.printed("failed")).toEqual([]);
  await checkLedger(machines, active);
});

it("RN-3 takes over from a primary without a command", async () => {
  const [primary, standby] = (await clusterEnvironments("ha_standby")).map(
    (one) => new Machine(one),
  );
  const server = { NORNICDB_SQLITE_FILE: undefined, NORNICDB_HRANA_ADDR: "127.0.0.1:0" };
  primary.node([NORNICD, "sqlite"], server);
  await standby.run(LEDGER).prints("acknowledged");
  expect(standby.current.err).toContain("because a has no command");
});

it("RN-3 takes over from a primary whose command keeps failing, which stays a standby", async () => {
  const settings = { NORNICDB_CLUSTER_HA_SYNC_MODE: "sync" };
  const machines = (await clusterEnvironments("ha_standby", settings)).map(
    (one) => new Machine(one),
  );
  const [primary, standby] = machines;
  primary.write("broken", "");
  for (const machine of machines) machine.run(LEDGER);
  await standby.current.prints("acknowledged");
  expect(standby.current.err).toContain("because the command keeps failing on a");
  await checkLedger(machines, standby);
});

it.for(Array.from({ length: repeated(1, 10) }, (_, at) => at + 1))(
  "serves on every member that migrates with Knex at once, and after a second migration (start %i)",
  async () => {
    const ports = await freePorts(3);
    const machines = (await clusterEnvironments("raft")).map(
      (env, at) => new Machine({ ...env, PORT: `${ports[at]}` }, KNEX_FILES),
    );
    const command = ["sh", "-c", `${KNEX} migrate:latest && node app.js`];
    for (const machine of machines) machine.run(command, ["--instances", "all"]);
    for (const { current } of machines) await current.prints("listening");
    // RN-7: no command has lost a race for Knex's own tables.
    for (const { current } of machines) expect(current.err).not.toContain("knex_migrations");
    const visit = async (port: number) => (await fetch(`http://127.0.0.1:${port}`)).json();
    for (const [at, port] of ports.entries()) expect(await visit(port)).toEqual({ id: at + 1 });

    const change = `alterTable("visits", (table) => table.text("page").defaultTo("/"))`;
    machines[1].write("migrations/2.js", migration(change));
    const migrate = machines[1].once([...KNEX.split(" "), "migrate:latest"]);
    expect(await migrate.exited, migrate.err).toBe(0);
    expect(await visit(ports[2])).toEqual({ id: 4, page: "/" });
    expect(await machines[0].query("SELECT name FROM knex_migrations")).toEqual(["1.js", "2.js"]);
  },
);

it(
  "RN-5 restarts the commands that lose a race to migrate, and not the winner",
  repetition(),
  async () => {
    const files = {
      "app.cjs": `const fs = require("fs"), db = require("better-sqlite3")("app.db");
      if (!fs.existsSync("tried")) { fs.writeFileSync("tried", ""); db.exec("CREATE TABLE t (v)"); }
      db.exec("INSERT INTO t VALUES (1)");
      console.log("serving"); setInterval(() => {}, 1000);`,
    };
    const machines = (await clusterEnvironments("raft", { NORNICDB_LOCAL_FILES: "tried" })).map(
      (env) => new Machine(env, files),
    );
    const runs = machines.map((one) => one.run(["node", "app.cjs"], ["--instances", "all"]));
    for (const run of runs) await run.prints("serving");
    const failures = runs.map(({ err }) => err.split("[application_failed]").length - 1);
    expect(failures.sort()).toEqual([0, 1, 1]);
    expect(await machines[0].query("SELECT count(*) FROM t")).toEqual(["3"]);
  },
);
