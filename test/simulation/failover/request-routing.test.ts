import { expect, it, onTestFinished, vi } from "vitest";
import { sendCommand } from "../../../pkg/replication/admin/admin-rpc.ts";
import { MessageType, type PeerConnection } from "../../../pkg/replication/ports/index.ts";
import { REQUESTS } from "../../../pkg/replication/requests.ts";
import { TcpTransport } from "../../../pkg/transport/tcp/tcp-transport.ts";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import {
  cutOff,
  startPair,
  startPrimaryRegion,
  startRaft,
  startReplicatedRegion,
  startStandalone,
} from "./deployments.ts";

const NAMES =
  `compact, reclaim space, upgrade status, finish upgrade, accounts, describe, failovers,
  verify, reseed, keep replica, transfer leadership, add member, remove member, promote member,
  demote member, promote, switch over, pause failover, resume failover, list salvage, show salvage,
  replay salvage, discard salvage, region status, promote region, give up region, readmit region,
  adopt region, verify regions, rejoin region, repair region, list conflicts, show conflict,
  resolve conflict, load installed, state modified, activate backup, expire writes,
  history identity, coordinate, call members, raise version, front ends, account, format,
  log history, member request, read here, shared settings, sync latency, skip entry, apply report,
  bootstrap report, log entries, member settings, move member, place member, pause failover here,
  read index, record move, toString, step down`.split(/,\s+/);

/** Invalid wherever the request would change the cluster. `isTraced` marks its messages. */
const ARGS = {
  isTraced: true,
  target: "nobody",
  region: "no region",
  force: "no",
  index: 1,
  node: null,
  topic: "none",
  body: "{}",
  timeoutMs: 700,
};
/** Handlers send these with arguments of their own, and an idle cluster never does. */
const SENT_BY_HANDLERS = `format, account, member request, front ends, pause failover here,
  raise version, finish upgrade`.split(/,\s+/);

/** Records the requests between nodes, and the last connection that carried one to each host. */
function traceRequests() {
  const sent = new Set<string>();
  const connections = new Map<string, PeerConnection>();
  const { connect } = TcpTransport.prototype;
  const spy = vi.spyOn(TcpTransport.prototype, "connect").mockImplementation(function (...target) {
    const connection = connect.apply(this, target);
    const call = connection.call.bind(connection);
    const [host] = connection.address.split(":");
    connection.call = (message, options) => {
      const { action, args } = Object(message.payload);
      const isGate = message.type === MessageType.coordinate;
      if (message.type === MessageType.order) connections.set(host, connection);
      if (isGate || args?.isTraced || SENT_BY_HANDLERS.includes(action))
        sent.add(`${action} > ${host} ${options.timeoutMs / 1_000}s`);
      return call(message, options);
    };
    return connection;
  });
  onTestFinished(() => spy.mockRestore());
  return { sent, connections };
}

function describeResult(result: unknown): string {
  if (!(result instanceof Error)) return "ok";
  if (/^mode \w+ has no "/.test(result.message)) return "unknown request";
  const { code, details } = Object(result);
  return [code, details?.field].filter(Boolean).join(" ");
}

async function recordRouting(start: () => Promise<ConfiguredNodes>, others: string) {
  const { sent, connections } = traceRequests();
  const nodes = await start();
  await nodes.write("first");
  const lines = new Map(NAMES.map((name) => [name, [name]]));
  const order = (host: string, name: string) => nodes.node(host).replicator.order(name, ARGS);
  const asPeer = (host: string, action: string) =>
    sendCommand({ action, args: ARGS }, (message) => {
      const response = connections.get(host)!.call(message, { timeoutMs: 30_000 });
      sent.clear();
      return response;
    });
  const record = async (label: string, name: string, send: () => Promise<unknown>) => {
    sent.clear();
    const result = await nodes.run(send().catch((error) => error));
    const route = sent.size === 0 ? "" : ` [${[...sent].sort().join(", ")}]`;
    lines.get(name)!.push(`  ${label}: ${describeResult(result)}${route}`);
  };

  if (others === "") {
    for (const name of NAMES) await record("client", name, () => order("a", name));
    return lines;
  }
  for (const host of "ab") await nodes.run(order(host, "upgrade status"));
  for (const name of NAMES) {
    await record("client of a follower", name, () => order("b", name));
    // The leader has changed.
    if (name === "step down") break;
    await record("client of the leader", name, () => order("a", name));
    await record("peer of a follower", name, () => asPeer("b", name));
    await record("peer of the leader", name, () => asPeer("a", name));
  }

  await nodes.time.advance(2_000);
  const last = (await nodes.leader()) === "b" ? "a" : "b";
  cutOff(nodes, last, `ab${others}`.replace(last, ""));
  await nodes.time.advance(8_000);
  const startMs = nodes.time.monotonicMs();
  const isolated = NAMES.map(async (name) => {
    const result = await order(last, name).catch((error) => error);
    const wait = nodes.time.monotonicMs() - startMs > 1_000 ? ", after waiting" : "";
    lines.get(name)!.push(`  client of an isolated node: ${describeResult(result)}${wait}`);
  });
  await nodes.run(Promise.all(isolated));
  return lines;
}

it("the record covers every row of the table", () => {
  expect(NAMES).toEqual(expect.arrayContaining([...REQUESTS.keys()]));
});

it.each([
  ["standalone", startStandalone, ""],
  ["pair", () => startPair(), "w"],
  ["raft", () => startRaft(), "c"],
  ["region", startReplicatedRegion, "ce"],
  ["primary-region", startPrimaryRegion, "ce"],
])("%s: each request has the recorded route, timeout and refusal", async (mode, start, others) => {
  const lines = await recordRouting(start, others);
  const text = `${[...lines.values()].flat().join("\n")}\n`;
  await expect(text).toMatchFileSnapshot(`request-routing/${mode}.txt`);
});
