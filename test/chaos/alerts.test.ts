import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { generate } from "selfsigned";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import { makeAuthority } from "../harness/certificates.ts";
import { makeStore } from "../harness/faults/corruption.ts";
import { memoryVolume } from "../harness/faults/volumes.ts";
import { httpRequest } from "../harness/http-request.ts";
import { type NornicdOptions, startNornicd } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { RegionsCluster } from "../harness/regions-cluster.ts";
import { ignoreUnavailable } from "../harness/until.ts";
import { strayLabelEntry } from "../support/stray-label-entry.ts";
import { Clients } from "./support/clients.ts";
import { ChaosPair } from "./support/ha-pair.ts";
import { Prometheus } from "./support/prometheus.ts";
import { ChaosCluster, type RaftNode } from "./support/raft-cluster.ts";

const MINUTES = Number(process.env.CHAOS_MINUTES ?? 10);
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

const OPTIONS = requires("prometheus", "promtool", "strace", "namespaces");

describe("the alerts of examples/monitoring", OPTIONS, () => {
  let folder: string;
  let prometheus: Prometheus;
  const ends: (() => unknown)[] = [];
  beforeAll(async () => {
    folder = mkdtempSync(path.join(tmpdir(), "nornic-alerts-"));
    prometheus = await Prometheus.start(folder);
  });
  afterAll(async () => {
    for (const end of ends.reverse()) await end();
    await prometheus.close();
    rmSync(folder, { recursive: true });
  });

  const named = (name: string) => ({ NORNICDB_CLUSTER_RAFT_CLUSTER_ID: name });
  const watched = <C extends ChaosCluster>(name: string, cluster: C): C => {
    prometheus.watch(name, Object.fromEntries(cluster.nodes.map(({ id, url }) => [id, url])));
    return cluster;
  };
  const three = async (name: string, more = {}) =>
    watched(name, await ChaosCluster.start({ nodes: 3, environment: { ...named(name), ...more } }));
  const pairOf = async (name: string) =>
    watched(
      name,
      await ChaosPair.open({ arbiter: "witness", syncMode: "semi_sync", environment: named(name) }),
    );
  /** Writes continuously while each write to one follower's store takes two seconds. */
  const writeToSlowStore = async (cluster: ChaosCluster) => {
    const leader = await cluster.leader();
    const [follower] = cluster.followers(leader) as [RaftNode];
    const store = path.join(follower.dataDir, "graph.db-wal");
    const pid = String(follower.server?.process.pid);
    const [program, ...args] = slowDisk("pwrite64:delay_enter=2000000");
    const tracer = spawn(program, [...args, "-P", store, "-p", pid]);
    ends.push(() => tracer.kill("SIGTERM"));
    return { follower, stop: write(leader.url, 60) };
  };
  /** Starts a standalone node with the id `<name>-n1`. */
  const startStandalone = async (name: string, more: Partial<NornicdOptions> = {}) => {
    const node = await startNornicd({ dataDir: path.join(folder, name), ...more });
    // SIGTERM, because strace passes it on to the traced node. It has no effect on a node that its
    // test already stopped.
    ends.push(() => node.kill("SIGTERM"));
    prometheus.watch(name, { n1: node.url });
    return node;
  };
  const under = (nodes: () => readonly RaftNode[], clients = 6) => {
    const load = new Clients({ clients, thinkMs: 20, seed: 1, nodes });
    load.start();
    return load;
  };

  it("none fires during normal operation or a rolling restart of a cluster and a pair", async () => {
    await using cluster = await three("well");
    await using pair = await pairOf("pair");
    const loads = [under(() => cluster.running()), under(() => pair.running())];
    await sleep(MINUTES * MINUTE_MS);
    for (const node of cluster.nodes) {
      expect((await node.kill("SIGTERM")).code).toBe(0);
      await node.start();
      await cluster.converged();
    }
    for (const node of pair.nodes) {
      expect((await node.kill("SIGTERM")).code).toBe(0);
      await node.start();
      await pair.waitUntilInSync();
    }
    // Most alerts wait for a minute before they fire.
    await sleep(2 * MINUTE_MS);
    for (const load of loads) {
      await load.stop();
      expect(load.acks).toBeGreaterThan(1_000);
    }
    expect(await prometheus.fired()).toEqual([]);
    expect(await prometheus.broken()).toEqual([]);
  });

  // The slowest cases come first.
  describe.concurrent("each fault fires its own alerts, and no others except those by severity", () => {
    it("one of three members is killed, then a second", async () => {
      await using cluster = await three("killed");
      const load = under(() => cluster.running());
      const leader = await cluster.leader();
      const [first, second] = cluster.followers(leader) as [RaftNode, RaftNode];
      await first.kill();
      await prometheus.waitForAlerts("killed", [
        `NornicNodeDown: killed-${first.id} is down`,
        `NornicMemberAway: ${first.id} of killed is unreachable from its peers, or not ready`,
        "NornicDegradedProblem: killed-* may not survive the next failure: member_down",
      ]);
      await second.kill();
      await prometheus.waitForAlerts("killed", [
        `NornicNodeDown: killed-${second.id} is down`,
        "NornicNoWriter: No node of killed accepts writes",
        `NornicNotReady: killed-${leader.id} is not ready: the check leader fails`,
        `NornicUnknownOutcomes: Writes on killed-${leader.id} failed with an unknown outcome`,
      ]);
      await load.stop();
    });

    it("a disk takes 1.5 s for each sync", async () => {
      const node = await startStandalone("slow", {
        wrapper: slowDisk("fdatasync:delay_enter=1500000"),
      });
      const stop = write(node.url, 20);
      await prometheus.waitForAlerts("slow", [
        "NornicSlowDisk: p99 fsync latency is * on slow-n1",
        "NornicSlowWrites: p99 write latency is * on slow-n1",
      ]);
      await stop();
    });

    it("a node is starved of CPU", async () => {
      const { process } = await startStandalone("busy");
      let isBusy = true;
      const turns = (async () => {
        while (isBusy) {
          process.kill("SIGSTOP");
          await sleep(400);
          process.kill("SIGCONT");
          await sleep(600);
        }
      })();
      await prometheus.waitForAlerts("busy", [
        "NornicBusyThread: The replication thread of busy-n1 has a high event loop delay",
      ]);
      isBusy = false;
      await turns;
    });

    it("a disk has 9 % left", async () => {
      const volume = memoryVolume(1_024);
      ends.push(() => volume.destroy());
      await startStandalone("full", { dataDir: path.join(volume.directory, "data") });
      execFileSync("fallocate", ["-l", "930M", path.join(volume.directory, "ballast")]);
      await prometheus.waitForAlerts("full", [
        "NornicDiskFilling: 9.*% of the data disk of full-n1 is free",
        "NornicDiskFilling: 9.*% of the log disk of full-n1 is free",
      ]);
    });

    it("a standby is frozen; later the primary is killed", async ({ expect }) => {
      await using pair = await pairOf("lost");
      const load = under(() => pair.running());
      const primary = await pair.leader();
      const standby = pair.other(primary);
      standby.pause();
      await prometheus.waitForAlerts("lost", [
        `NornicNodeDown: lost-${standby.id} is down`,
        `NornicStandbyBehind: Standby ${standby.id} lags by *`,
        "NornicNobodyCouldTakeOver: No standby of lost is in sync: automatic failover is not possible",
      ]);
      standby.resume();
      // A resumed standby first reports its stale state, so query the primary.
      await expect
        .poll(async () => (await primary.health())?.peers, { timeout: 60_000 })
        .toMatchObject([{ role: "sync_standby" }]);
      await pair.waitUntilInSync();
      await primary.kill();
      await prometheus.waitForAlerts("lost", [
        `NornicTakeover: lost-${standby.id} was promoted by automatic failover`,
      ]);
      await load.stop();
    });

    it("two regions are partitioned and write the same key while one's clock is ahead", async () => {
      const regions = await RegionsCluster.make(folder, {
        nodes: { eu: 1, us: 1 },
        environment: named("regions"),
        skewed: ["us1"],
      });
      ends.push(() => regions.close());
      await regions.startAll();
      prometheus.watch("regions", { eu1: regions.node("eu1").url, us1: regions.node("us1").url });
      regions.skew("us1", HOUR_MS);
      await sleep(1_000);
      await regions.put("us1", "x", { v: 1 });
      await prometheus.waitForAlerts("regions", [
        "NornicRegionClockAhead: The clock of region us is too far ahead: its writes win conflicts",
      ]);
      regions.cut();
      await regions.put("us1", "x", { v: 2 });
      await regions.put("eu1", "x", { v: 3 });
      await prometheus.waitForAlerts("regions", [
        "NornicRegionBehind: Region eu lags by *",
        "NornicRegionBehind: Region us lags by *",
        "NornicRegionTakesNothing: Region eu accepts no changes from regions-us1",
        "NornicRegionTakesNothing: Region us accepts no changes from regions-eu1",
      ]);
      regions.heal();
      await prometheus.waitForAlerts("regions", [
        "NornicConflicts: Concurrent writes in different regions conflicted",
      ]);
    });

    it("a follower's store is slower than the log", async () => {
      await using cluster = await three("behind", { NORNICDB_CLUSTER_THREADS: "storage" });
      const { follower, stop } = await writeToSlowStore(cluster);
      await prometheus.waitForAlerts(
        "behind",
        [`NornicNodeBehind: behind-${follower.id} has * entries to apply: its reads are stale`],
        [`NornicNotReady: behind-${follower.id} is not ready: the check storage fails`],
      );
      await stop();
    });

    it("a follower's store blocks the thread that it shares with the log", async () => {
      await using cluster = await three("held");
      const { follower, stop } = await writeToSlowStore(cluster);
      await prometheus.waitForAlerts("held", [
        `NornicNotReady: held-${follower.id} is not ready: the check * fails`,
      ]);
      await stop();
    });

    it("both followers are frozen under writes", async () => {
      await using cluster = await three("frozen");
      const leader = await cluster.leader();
      const load = under(() => [leader]);
      await prometheus.waitForScrape(`frozen-${leader.id}`);
      await sleep(5_000);
      for (const follower of cluster.followers(leader)) follower.pause();
      await prometheus.waitForAlerts("frozen", [
        `NornicUnknownOutcomes: Writes on frozen-${leader.id} failed with an unknown outcome`,
      ]);
      for (const follower of cluster.followers(leader)) follower.resume();
      await load.stop();
    });

    it("3,500 writes wait for a disk that hangs", async () => {
      const delay = "fdatasync:delay_enter=600000000";
      // Hangs from the 40th call on, because startup makes fewer calls than that.
      const node = await startStandalone("piled", { wrapper: slowDisk(`${delay}:when=40+`) });
      const put = (id: string) =>
        httpRequest(`${node.url}/nodes/${id}?timeout=60s`, "PUT", { labels: ["W"] }).catch(
          () => {},
        );
      const isQuick = (at: number) =>
        Promise.race([put(`first${at}`).then(() => true), sleep(5_000, false)]);
      for (let at = 0; await isQuick(at); at += 1);
      for (let at = 0; at < 3_500; at += 1) {
        void put(`w${at}`);
        // Pauses, because connections beyond the listen backlog would be delayed.
        if (at % 50 === 0) await sleep(50);
      }
      await prometheus.waitForAlerts("piled", [
        "NornicWritesPileUp: * writes are in flight on piled-n1; above 4096 requests, new ones are refused",
      ]);
    });

    it("a certificate expires in a week", async () => {
      const [port] = await freePorts(1);
      const environment = {
        NORNICDB_CLUSTER_MODE: "raft",
        NORNICDB_CLUSTER_NODE_ID: "n1",
        NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${port}`,
        NORNICDB_CLUSTER_RAFT_PEERS: `n1:127.0.0.1:${port}`,
        NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
        ...(await certificateFiles(folder, new Date(Date.now() + 7 * 24 * HOUR_MS))),
      };
      await startStandalone("certificate", { environment });
      await prometheus.waitForAlerts("certificate", [
        "NornicCertificateExpires: The certificate that certificate-n1 presents to peers expires in 6d *",
      ]);
    });

    it("a standalone node has corrupt data", async () => {
      const dataDir = path.join(folder, "rot");
      await makeStore(dataDir, true);
      const sound = await startStandalone("rot");
      await prometheus.waitForScrape("rot-n1");
      await sound.kill("SIGTERM");
      change(dataDir, strayLabelEntry("New", "k1"));
      const node = await startStandalone("rot");
      await prometheus.waitForAlerts("rot", [
        "NornicDataMended: rot-n1 found and repaired corrupt data",
      ]);
      await node.kill("SIGTERM");
      change(dataDir, "DELETE FROM nodes WHERE id = 'k1'");
      await startStandalone("rot");
      await prometheus.waitForAlerts("rot", [
        "NornicDataDamaged: Data on the disk of rot-n1 is corrupt",
      ]);
    });

    it("a member has corrupt data, which its peers repair", async () => {
      await using cluster = await three("differ");
      const load = under(() => cluster.running());
      await sleep(5_000);
      const [follower] = cluster.followers(await cluster.leader()) as [RaftNode];
      await follower.kill("SIGTERM");
      // Changes the version too; otherwise the node could restore the entity locally.
      const version = "version = version + 1000000";
      change(follower.dataDir, `UPDATE nodes SET properties = '{"value":"rotten"}', ${version}`);
      await follower.start();
      await prometheus.waitForAlerts("differ", [
        "NornicReplicasDiffer: differ-* found a mismatch between replicas",
      ]);
      await load.stop();
    });

    it("leadership is transferred repeatedly; a member has a different secret", async () => {
      await using cluster = await three("restless", {
        NORNICDB_CLUSTER_SECRET: "the secret of this cluster",
      });
      let isRestless = true;
      const turns = (async () => {
        while (isRestless) {
          const leader = await cluster.leader();
          await leader.post("/admin/cluster/transfer-leadership", {});
          await sleep(5_000);
        }
      })();
      await prometheus.waitForAlerts("restless", [
        "NornicLeaderChanges: restless-* has seen frequent leader changes",
      ]);
      isRestless = false;
      await turns;
      const [follower] = cluster.followers(await cluster.leader()) as [RaftNode];
      await follower.kill("SIGTERM");
      await follower.start({ NORNICDB_CLUSTER_SECRET: "the secret of another one" });
      await prometheus.waitForAlerts(
        "restless",
        ["NornicFramesRefused: restless-* refused a peer: wrong_secret"],
        [
          "NornicFramesRefused: restless-* refused a peer: too_many_failures",
          `NornicNotReady: restless-${follower.id} is not ready: the check leader fails`,
        ],
      );
    });
  });
});

/**
 * Starts `clients` writers that ignore the responses.
 * @returns a function that stops them
 */
function write(url: string, clients: number): () => Promise<unknown> {
  let isOver = false;
  const running = Array.from({ length: clients }, async (_, client) => {
    for (let at = 0; !isOver; at += 1) {
      const node = `${url}/nodes/w${client}-${at}`;
      const response = await httpRequest(node, "PUT", { labels: ["W"] }).catch(ignoreUnavailable);
      if (response === undefined) await sleep(100);
    }
  });
  return () => {
    isOver = true;
    return Promise.all(running);
  };
}

/** An strace command line that injects a delay into a system call. */
function slowDisk(injection: string): readonly [string, ...string[]] {
  const [call] = injection.split(":");
  const quick = ["-f", "--seccomp-bpf", "-qq", "-o", "/dev/null"];
  // Without `-I 2`, strace would ignore termination signals.
  return ["strace", ...quick, "-I", "2", `--trace=${call}`, `--inject=${injection}`];
}

/** Corrupts a stopped node's store with the given SQL. */
function change(dataDir: string, sql: string): void {
  const file = new Database(path.join(dataDir, "graph.db"));
  file.exec(sql);
  file.close();
}

/** Creates a certificate that expires at `notAfterDate`, and returns the settings that use it. */
async function certificateFiles(folder: string, notAfterDate: Date) {
  const authority = await makeAuthority("alerts");
  const { cert, private: key } = await generate([{ name: "commonName", value: "n1" }], {
    keyType: "ec",
    algorithm: "sha256",
    ca: authority,
    notAfterDate,
    extensions: [
      { name: "extKeyUsage", serverAuth: true, clientAuth: true },
      { name: "subjectAltName", altNames: [{ type: 2, value: "n1" }] },
    ],
  });
  const files = Object.entries({ CERT: cert, KEY: key, CA: authority.cert }).map(([name, text]) => {
    const file = path.join(folder, `${name}.pem`);
    writeFileSync(file, text);
    return [`NORNICDB_CLUSTER_TLS_${name}_FILE`, file] as const;
  });
  return { NORNICDB_CLUSTER_TLS_ENABLED: "true", ...Object.fromEntries(files) };
}
