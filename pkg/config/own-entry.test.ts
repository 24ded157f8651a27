import { describe, expect, it } from "vitest";
import { formatHostPort } from "./address.ts";
import { loadConfig, reloadConfig } from "./load.ts";
import type { LocateHosts } from "./own-entry.ts";
import { renderProblems } from "./problem.ts";

const DNS = { a: ["192.0.2.1"], b: ["192.0.2.2", "2001:db8::2"], c: ["192.0.2.3"] };
const PEERS = "n1:a:7001,n2:b:7002,n3:c:7003";
const SHARED = { "cluster.node_from_peers": true, "cluster.insecure": true };
const RAFT = {
  ...SHARED,
  "cluster.mode": "raft",
  "cluster.raft.bootstrap": "once",
  "cluster.raft.peers": PEERS,
};

const machine =
  (own: string[], dns: Record<string, string[]> = DNS): LocateHosts =>
  (hosts) =>
    hosts.map((host) => {
      const addresses = dns[host] ?? [];
      return { addresses, isLocal: addresses.some((address) => own.includes(address)) };
    });

function identityOf(overrides: object, locate?: LocateHosts): string {
  const { config, warnings } = loadConfig({ overrides }, locate);
  expect(warnings).toEqual([]);
  const { bind, advertise } = config.cluster;
  return [config.nodeId, formatHostPort(bind), formatHostPort(advertise)].join(" ");
}

function problemsOf(overrides: object, locate?: LocateHosts): string[] {
  try {
    loadConfig({ overrides }, locate);
    return [];
  } catch (error) {
    return renderProblems(error.problems).split("\n");
  }
}

describe("CF-31 with node_from_peers", () => {
  it.each([
    ["raft", RAFT],
    ["a region", { ...RAFT, "cluster.mode": "multi_region", "cluster.region_id": "eu" }],
  ])("each machine of %s has the configuration that it would have by hand", (_, shared) => {
    for (const [own, id, address] of [
      ["192.0.2.1", "n1", "a:7001"],
      ["2001:db8::2", "n2", "b:7002"],
    ]) {
      const byHand = {
        ...shared,
        "cluster.node_from_peers": false,
        "cluster.node_id": id,
        "cluster.bind_addr": address,
      };
      const { config } = loadConfig({ overrides: shared }, machine([own]));
      expect(config).toEqual(loadConfig({ overrides: byHand }).config);
      expect(reloadConfig(config, {}).config).toEqual(config);
    }
  });

  it("the first entry of a pair starts as the primary, unless a role is set", () => {
    const pair = { ...SHARED, "cluster.mode": "ha_standby", "cluster.ha.peers": PEERS };
    const roleOn = (own: string, more = {}) =>
      loadConfig({ overrides: { ...pair, ...more } }, machine([own])).config.ha.role;
    expect(["192.0.2.1", "192.0.2.2", "192.0.2.3"].map((own) => roleOn(own))).toEqual([
      "primary",
      "standby",
      "standby",
    ]);
    expect(roleOn("192.0.2.1", { "cluster.ha.role": "standby" })).toBe("standby");
  });

  it("another machine's name need not resolve", () => {
    expect(identityOf(RAFT, machine(["192.0.2.3"], { c: DNS.c }))).toBe("n3 c:7003 c:7003");
  });

  it("a node id selects the entry without a lookup, and a set address takes precedence", () => {
    const locate = () => expect.unreachable();
    const chosen = { ...RAFT, "cluster.node_id": "n2" };
    expect(identityOf(chosen, locate)).toBe("n2 b:7002 b:7002");
    expect(identityOf({ ...chosen, "cluster.bind_addr": ":7002" }, locate)).toBe(
      "n2 0.0.0.0:7002 b:7002",
    );
  });

  it("a derived value has the origin of the peer list", () => {
    const { origins } = loadConfig({ overrides: RAFT }, machine(["192.0.2.1"]));
    expect(origins.get("cluster.node_id")).toEqual(origins.get("cluster.raft.peers"));
  });

  const LOOPBACK = machine(["127.0.1.1"], { ...DNS, a: ["127.0.1.1"] });

  it.each([
    [
      "no entry is this machine",
      RAFT,
      machine(["192.0.2.9"], { a: DNS.a }),
      /no entry .*: n1 \(a\) is 192.0.2.1, n2 \(b\) does not resolve, .*NODE_ID/,
    ],
    [
      "several are",
      RAFT,
      machine(["192.0.2.1", "192.0.2.3"]),
      /several entries .*: n1 \(a\) is 192.0.2.1, n3 \(c\) is 192.0.2.3; set .*NODE_ID/,
    ],
    ["its name is a loopback address", RAFT, LOOPBACK, /127.0.1.1.*BIND_ADDR=0.0.0.0:7001$/],
    ["its id has no entry", { ...RAFT, "cluster.node_id": "n4" }, undefined, /no entry for n4/],
    ["there are no peers", { ...RAFT, "cluster.raft.peers": "" }, undefined, /needs .*RAFT_PEERS/],
  ])("the only problem is reported if %s", (_, overrides, locate, sentence) => {
    const unprotected = { ...overrides, "cluster.insecure": false };
    expect(problemsOf(unprotected, locate)).toEqual([expect.stringMatching(sentence)]);
  });

  it("a wildcard serves a machine whose own name is a loopback address", () => {
    expect(identityOf({ ...RAFT, "cluster.bind_addr": ":7001" }, LOOPBACK)).toBe(
      "n1 0.0.0.0:7001 a:7001",
    );
  });

  it("a derived address needs authentication like any other", () => {
    expect(problemsOf({ ...RAFT, "cluster.insecure": false }, machine(["192.0.2.1"]))).toEqual([
      expect.stringContaining("accepts remote connections without authentication"),
    ]);
  });

  it.each([false, true])("a node without peers warns (witness: %s)", (witness) => {
    const overrides = { "cluster.node_from_peers": true, witness };
    const more = witness && { "cluster.bind_addr": "127.0.0.1:7688" };
    expect(renderProblems(loadConfig({ overrides: { ...overrides, ...more } }).warnings)).toMatch(
      /^cluster.node_from_peers: has no effect/,
    );
  });
});
