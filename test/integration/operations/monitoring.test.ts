import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { PROBLEM_KINDS } from "../../../pkg/replication/catalogue.ts";
import { expectNoAlert } from "../../harness/alerts.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { type Nornicd, ROOT, startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { SERVER, Server } from "../../harness/served.ts";
import { until } from "../../harness/until.ts";

const FILES = path.join(ROOT, "examples/monitoring");
const read = (name: string) => readFileSync(path.join(FILES, name), "utf8");

interface Rules {
  readonly groups: readonly {
    readonly rules: readonly { readonly alert: string; readonly expr: string }[];
  }[];
}
interface Dashboard {
  readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
}
const alerts = (parse(read("nornicdb.rules.yml")) as Rules).groups.flatMap(({ rules }) => rules);
const dashboard = JSON.parse(read("grafana-dashboard.json")) as Dashboard;
const promtool = (...args: string[]) =>
  spawnSync("promtool", args, { cwd: FILES, encoding: "utf8" });
const shown = dashboard.panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));

describe("examples/monitoring", () => {
  const folder = mkdtempSync(path.join(tmpdir(), "nornic-monitoring-"));
  const nodes: Nornicd[] = [];
  const silentPeer = createServer((socket) => socket.destroy());
  let scrapes: string[] = [];
  let metrics = "";

  /** Starts one node of each mode that has its own metrics. Their peers need not be running. */
  beforeAll(async () => {
    await once(silentPeer.listen(0, "127.0.0.1"), "listening");
    const peer = `127.0.0.1:${(silentPeer.address() as AddressInfo).port}`;
    const [primary, region, witness = ""] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const cluster = (mode: string, address = "", more = {}) => ({
      NORNICDB_CLUSTER_MODE: mode,
      NORNICDB_CLUSTER_BIND_ADDR: address,
      NORNICDB_CLUSTER_NODE_ID: "n1",
      ...more,
    });
    const modes = {
      alone: { NORNICDB_BACKUP_URL: `file://${folder}/backup` },
      pair: cluster("ha_standby", primary, {
        NORNICDB_CLUSTER_HA_ROLE: "primary",
        NORNICDB_CLUSTER_HA_PEER_ADDR: peer,
        NORNICDB_CLUSTER_HA_ARBITER: "witness",
        NORNICDB_CLUSTER_HA_ARBITER_ADDR: witness,
      }),
      region: cluster("multi_region", region, {
        NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
        NORNICDB_CLUSTER_RAFT_PEERS: `n1:${region}`,
        NORNICDB_CLUSTER_REGION_ID: "eu",
        NORNICDB_CLUSTER_REMOTE_REGIONS: `us:${peer}`,
      }),
    };
    const started = Object.entries(modes).map(async ([name, environment]) => {
      const node = await startNornicd({ dataDir: path.join(folder, name), environment });
      nodes.push(node);
      if (name === "alone")
        await httpRequest(`${node.url}/query`, "POST", { statement: "RETURN 1" });
      const scrape = async () => (await httpRequest(`${node.url}/metrics`)).text;
      if (name === "pair")
        await until("the witness is missed", async () =>
          (await scrape()).includes("arbiter_unreachable"),
        );
      return scrape();
    });
    scrapes = await Promise.all(started);
    metrics = scrapes.join("\n");
  });
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.kill("SIGKILL")));
    silentPeer.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it("alerts and dashboard query only metrics and labels that a node exports", async () => {
    const server = await Server.create();
    server.run(SERVER);
    await server.serves();
    const all = `${metrics}\n${await (await server.admin("/metrics")).text()}`;
    const names = new Set(
      [...all.matchAll(/^(?:# TYPE )?(nornicdb_\w+)/gm)].map(([, name]) => name),
    );
    const labelled = new Set(
      [...metrics.matchAll(/^(nornicdb_\w+)\{(.+)\} /gm)].flatMap(([, name, labels = ""]) =>
        [...labels.matchAll(/\w+="[^"]*"/g)].map(([label]) => `${name} ${label}`),
      ),
    );
    for (const expression of [...alerts.map(({ expr }) => expr), ...shown]) {
      const used = [...expression.matchAll(/(nornicdb_\w+)(?:\{([^}]*)\})?/g)];
      expect(used.length + Number(expression.startsWith("up{"))).toBeGreaterThan(0);
      for (const [, name, matchers = ""] of used) {
        expect([...names], expression).toContain(name);
        // Only current problems have samples; the next test compares these with the catalogue.
        if (name === "nornicdb_problems") continue;
        for (const [matcher] of matchers.matchAll(/\b\w+="[^"]*"/g))
          expect([...labelled], expression).toContain(`${name} ${matcher}`);
      }
    }
  });

  it("every severity has one alert, and the alerts name only existing problems", () => {
    const selected = (label: string) =>
      alerts.flatMap(
        ({ expr }) =>
          new RegExp(`^nornicdb_problems{${label}=~?"([^"]+)"} > 0$`).exec(expr)?.[1].split("|") ??
          [],
      );
    const severities = new Set(Object.values(PROBLEM_KINDS).map(({ severity }) => severity));
    expect(selected("severity").sort()).toEqual([...severities].sort());
    expect(Object.keys(PROBLEM_KINDS)).toEqual(expect.arrayContaining(selected("code")));
    expect(metrics).toContain(
      'nornicdb_problems{code="arbiter_unreachable",severity="degraded"} 1',
    );
  });

  it("the metrics of a node without its arbiter raise alerts", requires("promtool"), () =>
    expect(expectNoAlert(scrapes.map((one) => [one, one]))).rejects.toThrow(
      /NornicArbiterUnreachable.*NornicDegradedProblem/s,
    ),
  );

  it("promtool accepts the metrics of every mode", requires("promtool"), () => {
    for (const input of scrapes) {
      const { status, stderr } = spawnSync("promtool", ["check", "metrics"], { input });
      expect(status, `${stderr}`).toBe(0);
    }
    expect(scrapes[0]).toMatch(/^nornicdb_wal_size_bytes [1-9]/m);
  });

  it("alerts and dashboard cover the backup, memory, divergence and queries", () => {
    for (const name of ["memory_pressure", "backup_warnings", "diverged_replicas"])
      expect(alerts.map(({ expr }) => expr).join()).toContain(name);
    for (const name of ["backup_age_seconds", "memory_used_bytes", "queries_total"])
      expect(shown.join()).toContain(name);
  });

  it("every alert has a summary and names the next action", () => {
    const lacking = alerts.filter(
      ({ annotations }) => !annotations?.summary || !annotations.action,
    );
    expect(lacking.map(({ alert }) => alert)).toEqual([]);
  });

  it("promtool accepts the rules, and each alert fires in its test", requires("promtool"), () => {
    const fired = read("nornicdb.rules.test.yml").matchAll(/alertname="(\w+)"/g);
    expect([...fired].map(([, name]) => name)).toEqual(alerts.map(({ alert }) => alert));
    for (const args of [
      ["check", "config", "prometheus.yml"],
      ["test", "rules", "nornicdb.rules.test.yml"],
    ]) {
      const { status, stdout, stderr } = promtool(...args);
      expect(status, stdout + stderr).toBe(0);
    }
  });
});
