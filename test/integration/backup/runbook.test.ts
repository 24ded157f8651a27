import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { loadConfig } from "../../../pkg/config/index.ts";
import { untilArchived } from "../../harness/backup-rounds.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { installPrograms, Runbook } from "../../harness/runbooks/runbook.ts";
import { untilSucceeds } from "../../harness/until.ts";
import { scaled } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

const PAGE = "docs/operations/backup-restore.md";
const IDS = ["a", "b", "c"];
/** The position that the page shows for the mistake. */
const SHOWN_POSITION = "48213";

/** The deletion must reach the page's `--min-deleted`. */
const COUNT = scaled(1_000, 10_000);

/** A chain of customers, each also connected to a shop that the mistake spares. */
const LOAD = `CREATE (s:Shop {name: 'before'}) WITH s
  UNWIND range(1, ${COUNT}) AS i
  CREATE (c:Customer {number: i, since: date('2020-01-01') + duration({days: i})})-[:BUYS_AT {visits: i}]->(s)
  WITH collect(c) AS customers UNWIND range(1, ${COUNT - 1}) AS i
  WITH customers[i - 1] AS a, customers[i] AS b CREATE (a)-[:REFERRED]->(b)`;
const CUSTOMERS = `MATCH (c:Customer)-[r]->(o)
  RETURN elementId(c), properties(c), elementId(r), type(r), properties(r), elementId(o) ORDER BY c.number, type(r)`;
const LATER = "MATCH (s:Shop)-[:SELLS]->(p:Product) RETURN s.name, count(p)";

it(
  `${PAGE}: deleted data and later writes are both on every replica`,
  requires("curl"),
  async () => {
    const folder = mkdtempSync(path.join(tmpdir(), "backup-runbook-"));
    const backups = path.join(folder, "backups");
    mkdirSync(backups);
    installPrograms(path.join(folder, "bin"));
    const cluster = await RaftCluster.make(folder, IDS, {
      NORNICDB_BACKUP_URL: `file://${backups}/nornic`,
      NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE",
      // On a busy machine, applying 30,000 entities can outlast the election timeout.
      NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "4s",
    });
    onTestFinished(async () => {
      const pidFile = path.join(backups, "before.pid");
      if (existsSync(pidFile)) process.kill(Number(readFileSync(pidFile, "utf8")), "SIGKILL");
      await cluster.stopAll();
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    });
    await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
    const leader = cluster.node(await cluster.leader());
    const query = async (statement: string, { url } = leader) => {
      const { body, text } = await httpRequest(`${url}/db/neo4j/query/v2`, "POST", { statement });
      expect(body.errors, text.slice(0, 500)).toBeUndefined();
      return body.data.values;
    };
    await query(LOAD);
    const customers = await query(CUSTOMERS);
    expect(customers).toHaveLength(2 * COUNT - 1);
    await query("MATCH (c:Customer) DETACH DELETE c");
    await query(`MATCH (s:Shop) SET s.name = 'after' WITH s
    UNWIND range(1, 100) AS i CREATE (s)-[:SELLS]->(:Product {number: i})`);
    await untilArchived(cluster.node(await cluster.leader()));

    const follower = IDS.map((id) => cluster.node(id)).find((node) => node !== leader);
    const status = await run(["status", "--endpoint", follower?.url ?? ""]);
    expect(status.out).toMatch(/^backup .*up to \d+, [\d.]+ s old/m);

    const log = await run(["backup", "log", "--from", `${backups}/nornic`, "--limit=2", "--json"]);
    const { position } = JSON.parse(log.out).transactions[0];
    const substitutions = [
      [`--before ${SHOWN_POSITION}`, `--before ${position}`],
      [`\n${SHOWN_POSITION}  `, `\n${position}  `],
      ["10000 nodes, 19999 relationships", `${COUNT} nodes, ${2 * COUNT - 1} relationships`],
      ["/mnt/backups/nornic/main", `${backups}/nornic`],
      ["/var/backups", backups],
      ["127.0.0.1:7475", `127.0.0.1:${(await freePorts(1))[0]}`],
    ] as const;
    const environment = { NORNICDB_ENDPOINT: leader.url };
    for (const file of [PAGE, "docs/database/operations.md"]) {
      const page = new Runbook(file, {
        cwd: folder,
        shells: () => [{ environment, substitutions }],
      });
      for (const [, step] of page.steps(({ text }) => !/nornicctl snapshot|^# on /.test(text)))
        await page.follow(step);
    }

    for (const id of IDS) {
      const node = cluster.node(id);
      const count = async () => (await query("MATCH ()-[r]->() RETURN count(r)", node))[0][0];
      await untilSucceeds(
        `${id} has applied the import`,
        async () => (await count()) === 2 * COUNT + 99,
      );
      expect(await query(CUSTOMERS, node)).toEqual(customers);
      expect(await query(LATER, node)).toEqual([["after", 100]]);
    }
  },
);

it(`${PAGE}: its settings are valid`, () => {
  for (const { text } of new Runbook(PAGE, { cwd: "." }).of("yaml")) {
    const { config, warnings } = loadConfig({ env: {}, file: { path: PAGE, text } });
    expect([config.backup.url === null, warnings]).toEqual([false, []]);
  }
});
