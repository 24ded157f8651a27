import { describe, expect, it } from "vitest";
import type { MultiRegionReplicator } from "../../../pkg/replication/client/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { clusterConfigOf } from "../../support/sim-node.ts";
import { ConfiguredNodes, type Settings } from "./configured-nodes.ts";

const EU = ["eu1", "eu2", "eu3"];
const US = ["us1", "us2", "us3"];
const LEARNER = { RAFT_LEARNER: "true", RAFT_BOOTSTRAP: "false" };

const regionOf = (host: string): string => host.slice(0, 2);
const put = (id: string) => encodeOperations([{ op: "put_node", id, properties: {} }]);
const raftOf = (hosts: readonly string[]): Settings => ({
  RAFT_BOOTSTRAP: "true",
  RAFT_PEERS: hosts.map((host) => `${host}:${host}:7688`).join(),
});

function settingsOf(host: string, all: readonly string[]): Settings {
  const remotes = all.filter((one) => regionOf(one) !== regionOf(host));
  return {
    ...raftOf(all.filter((one) => !remotes.includes(one))),
    MODE: "multi_region",
    REGION_ID: regionOf(host),
    PRIMARY_REGION: "eu",
    REMOTE_REGIONS: remotes.map((one) => `${regionOf(one)}:${one}:7688`).join(),
  };
}

class Regions extends ConfiguredNodes {
  readonly hosts: readonly string[];

  constructor(hosts: readonly string[]) {
    super();
    this.hosts = hosts;
  }

  static async start(hosts: readonly string[]): Promise<Regions> {
    const nodes = new Regions(hosts);
    await nodes.boot(hosts);
    await nodes.write("first");
    return nodes;
  }

  async boot(hosts: readonly string[], more: Settings = {}): Promise<void> {
    for (const host of hosts)
      await this.start([host], { ...settingsOf(host, this.hosts), ...more });
    await this.time.advance(5_000);
  }

  at<T>(host: string, call: (replicator: MultiRegionReplicator) => Promise<T>): Promise<T> {
    return this.run(call(this.node(host).replicator as MultiRegionReplicator));
  }

  cutRegions(cut: boolean): void {
    for (const from of this.hosts) {
      for (const to of this.hosts.filter((one) => regionOf(one) !== regionOf(from)))
        this.network.setLink(from, to, { cut });
    }
  }

  async problems(): Promise<readonly string[] | undefined> {
    return (await this.health(await this.leader())).problems?.map(({ code }) => code);
  }
}

describe("bootstrap", () => {
  it("RA-62 waits for the other region, which then joins as learners", async () => {
    const nodes = new Regions([...EU, "us1"]);
    await nodes.boot(EU);
    expect(await nodes.health("eu1")).toMatchObject({
      lastIndex: 0,
      reason: expect.stringContaining("waiting for us1:7688"),
    });
    await nodes.boot(["us1"]);
    expect(await nodes.voters()).toEqual(EU);
    expect(await nodes.problems()).toEqual([]);
    expect(await nodes.health("us1")).toMatchObject({
      mode: "multi_region",
      role: "learner",
      region: "us",
      primaryRegion: "eu",
      healthy: true,
    });
  });

  it("RA-62 an emptied primary region starts no second database", async () => {
    const nodes = await Regions.start(["eu1", "us1"]);
    nodes.wipe("eu1");
    await nodes.boot(["eu1"]);
    expect(await nodes.health("eu1")).toMatchObject({
      lastIndex: 0,
      reason: expect.stringContaining("us1 has data"),
    });
  });

  it("RA-62 after a switchover, the emptied first region returns as learners", async () => {
    const nodes = await Regions.start(["eu1", "us1"]);
    await nodes.at("us1", (one) => one.promoteRegion());
    nodes.wipe("eu1");
    await nodes.boot(["eu1"]);
    expect(await nodes.voters()).toEqual(["us1"]);
    expect(await nodes.has("eu1", "first")).toBe(true);
  });

  it.each([
    [{ PRIMARY_REGION: "us" }, "give all nodes the same cluster.primary_region"],
    [{ REGION_ID: "ap" }, "us1 is in region ap, not us"],
    [{ MODE: "raft", RAFT_BOOTSTRAP: "false" }, "runs in mode raft"],
  ])("RA-62 does not happen if the other region has %j", async (settings, text) => {
    const nodes = new Regions(["eu1", "us1"]);
    await nodes.boot(["us1"], settings);
    await nodes.boot(["eu1"]);
    expect((await nodes.health("eu1")).reason).toContain(text);
    for (const host of nodes.hosts) expect((await nodes.health(host)).lastIndex).toBe(0);
  });
});

describe("switchover", () => {
  it("RA-61 needs a majority of the target, and promotes the rest when it returns", async () => {
    const nodes = await Regions.start(["eu1", ...US]);
    nodes.kill("us2", "us3");
    await expect(nodes.at("us1", (one) => one.promoteRegion())).rejects.toMatchObject({
      code: "LAGGING",
      message: expect.stringContaining("only 1 of the 3 members"),
    });
    await nodes.write("second");
    await nodes.boot(["us2"]);
    await nodes.at("us1", (one) => one.promoteRegion());
    expect(await nodes.voters()).toEqual(["us1", "us2"]);
    await nodes.boot(["us3"]);
    expect(await nodes.voters()).toEqual(US);
    expect(await nodes.at("us3", (one) => one.promoteRegion())).toMatchObject({ was: "us" });
  });

  it("RA-61 is refused if the target responds but lags, and writes continue", async () => {
    const nodes = await Regions.start(["eu1", "us1"]);
    nodes.network.setLink("eu1", "us1", { bytesPerMs: 50 });
    const properties = { text: "x".repeat(10_000) };
    for (let n = 0; n < 100; n += 1) {
      const large = encodeOperations([{ op: "put_node", id: `${n}`, properties }]);
      await nodes.at("eu1", (one) => one.apply(large));
    }
    const promote = () => nodes.at("eu1", (one) => one.order("promote region", { region: "us" }));
    await expect(promote()).rejects.toMatchObject({ code: "LAGGING" });
    await nodes.write("second");
    await nodes.time.advance(40_000);
    await promote();
    expect(await nodes.has("us1", "second")).toBe(true);
  });

  it("RA-61 is refused just after the link has failed, and the primary region continues", async () => {
    const nodes = await Regions.start(["eu1", "us1"]);
    await nodes.time.advance(500);
    nodes.cutRegions(true);
    const switchover = nodes.at("eu1", (one) => one.order("promote region", { region: "us" }));
    await expect(switchover).rejects.toMatchObject({ code: "LAGGING" });
    await nodes.write("second");
    await nodes.time.advance(6_000);
    expect(await nodes.problems()).toContain("region_unreachable");
    expect(await nodes.at("eu1", (one) => one.regions())).toMatchObject([
      { region: "us", state: "asking", lagEntries: 1 },
    ]);
    await nodes.at("us1", (one) => one.read("ONE"));
    await expect(nodes.at("us1", (one) => one.apply(put("refused")))).rejects.toMatchObject({
      outcome: "not_applied",
    });
    await expect(nodes.at("us1", (one) => one.promoteRegion())).rejects.toMatchObject({
      details: { hint: expect.stringContaining("nornicctl doctor --lost eu") },
    });
  });

  it.each(repeated([120], [60, 90, 120, 150, 180, 210]))(
    "RA-61 ends in one region if the link fails after %i ms and heals",
    async (afterMs) => {
      const nodes = await Regions.start(["eu1", "us1"]);
      nodes
        .node("us1")
        .replicator.order("promote region", {})
        .catch(() => {});
      await nodes.time.advance(afterMs);
      nodes.cutRegions(true);
      await nodes.time.advance(4_000);
      nodes.cutRegions(false);
      await nodes.time.advance(10_000);
      for (const host of nodes.hosts) await nodes.at(host, (one) => one.apply(put(host)));
      expect(await nodes.voters()).toHaveLength(1);
    },
  );

  it("RA-61 leaves out a member that is configured as a learner", async () => {
    const nodes = await Regions.start(["eu1", "us1", "us2"]);
    await nodes.boot(["us2"], LEARNER);
    await nodes.at("us2", (one) => one.promoteRegion());
    await nodes.time.advance(2_000);
    expect(await nodes.voters()).toEqual(["us1"]);
    expect(nodes.events).not.toContain("us2 learner_demoted");
  });
});

describe("membership", () => {
  it("RA-60 no command and no change of settings gives another region a vote", async () => {
    const nodes = await Regions.start([...EU, "us1"]);
    await expect(nodes.at("eu2", (one) => one.promoteLearner("us1"))).rejects.toThrow(
      "only the primary region votes",
    );
    await nodes.at("eu2", (one) => one.addVoter("us2", "us2:7688"));
    await nodes.boot(["us2"]);
    expect(await nodes.has("us2", "first")).toBe(true);
    await nodes.boot(["eu3"], { REGION_ID: "ue", REMOTE_REGIONS: "eu:eu1:7688" });
    expect(await nodes.voters()).toEqual(["eu1", "eu2"]);
    await nodes.boot(["eu3"]);
    expect(await nodes.voters()).toEqual(EU);
  });

  it("give-up removes a region without voters, and member add brings it back", async () => {
    const nodes = await Regions.start(["eu1", "us1", "us2", "ap1"]);
    await expect(nodes.at("ap1", (one) => one.giveUpRegion("eu"))).rejects.toThrow("has voters");
    await expect(nodes.at("ap1", (one) => one.giveUpRegion("sa"))).rejects.toThrow("no member");
    await nodes.at("ap1", (one) => one.giveUpRegion("us"));
    await nodes.write("second");
    await nodes.at("ap1", (one) => one.addLearner("us1", "us1:7688"));
    await nodes.time.advance(1_000);
    expect(await nodes.has("us1", "second")).toBe(true);
    const members = await nodes.at("ap1", (one) => one.members());
    expect(members.map(({ region }) => region)).toEqual(["ap", "eu", "us"]);
  });

  it("RA-60 a raft cluster converts by a rolling restart, and back", async () => {
    const nodes = new Regions(["eu1", "eu2", "us1"]);
    await nodes.start(nodes.hosts, raftOf(nodes.hosts));
    await nodes.write("first");
    for (const host of nodes.hosts) {
      await nodes.boot([host]);
      await nodes.at(host, (one) => one.apply(put(host)));
    }
    expect(await nodes.problems()).toEqual(["no_primary_region"]);
    expect(await nodes.at("eu1", (one) => one.promoteRegion())).toMatchObject({ was: null });
    expect(await nodes.voters()).toEqual(["eu1", "eu2"]);
    for (const host of nodes.hosts) {
      await nodes.start([host], raftOf(nodes.hosts));
      await nodes.time.advance(5_000);
    }
    await nodes.at("us1", (one) => one.promoteLearner("us1"));
    await nodes.time.advance(1_000);
    expect(await nodes.voters()).toEqual(nodes.hosts);
    for (const id of ["first", ...nodes.hosts]) expect(await nodes.has("us1", id)).toBe(true);
  });

  it("RB-16 in mode raft, a configured learner gives up its vote and is not promoted", async () => {
    const nodes = new Regions(EU);
    await nodes.start(EU, raftOf(EU));
    await nodes.write("first");
    await nodes.start(["eu3"], LEARNER);
    await nodes.until("the demotion", () => nodes.events.includes("eu3 learner_demoted"));
    for (const host of EU) {
      await expect(nodes.at(host, (one) => one.promoteLearner("eu3"))).rejects.toMatchObject({
        code: "CONFLICT",
        message: expect.stringContaining("cluster.raft.learner"),
      });
    }
    await nodes.start(["eu3"], {});
    await nodes.at("eu1", (one) => one.promoteLearner("eu3"));
    await nodes.time.advance(2_000);
    expect(await nodes.voters()).toEqual(EU);
  });
});

describe("the features of active-active regions", () => {
  it.each([
    ["CONFLICT_STRATEGY", "manual"],
    ["CROSS_REGION_MODE", "semi_sync"],
    ["TOMBSTONE_RETENTION", "1h"],
    ["PRIMARY_REGION", "ue"],
  ])("%s=%s is rejected by name", (name, value) => {
    const valid = { ...settingsOf("eu1", ["us1"]), BIND_ADDR: "127.0.0.1:7688" };
    expect(clusterConfigOf(valid).region.primary).toBe("eu");
    expect(() => clusterConfigOf({ ...valid, [name]: value })).toThrow(`NORNICDB_CLUSTER_${name}`);
  });

  it("their commands and durability are refused, and ALL waits for the voters", async () => {
    const nodes = new Regions(["eu1", "us1"]);
    await nodes.boot(nodes.hosts, { WRITE_CONSISTENCY: "ALL" });
    await expect(nodes.at("us1", (one) => one.readmitRegion("eu"))).rejects.toThrow(
      "active-active",
    );
    const write = nodes.at("us1", (one) => one.apply(put("a"), { durability: "region" }));
    await expect(write).rejects.toThrow("cluster.primary_region");
    expect(await nodes.at("us1", (one) => one.listConflicts())).toMatchObject({ conflicts: [] });
    expect(await nodes.at("us1", (one) => one.apply(put("b")))).toMatchObject({
      durability: "quorum",
    });
  });
});
