// Runs examples/front-end/server.mjs in one mode, kills its leader with SIGKILL under load, and
// checks every acknowledged write. The process tests and the package check both use it.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import path from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

export const MODES = ["standalone", "ha_standby", "raft", "multi_region"];

/** Detects a hang; it is not a bound on speed. */
const WAIT_MS_MAX = 120_000;
const WRITERS = 4;
const WRITES_BEFORE_KILL = 40;

/** Each mode's nodes by id, with the variables that differ from the defaults. */
function environments(mode, ports) {
  const address = (id) => `127.0.0.1:${ports[id]}`;
  const member = (id, more) => [
    id,
    { NORNICDB_CLUSTER_MODE: mode, NORNICDB_CLUSTER_BIND_ADDR: address(id), ...more },
  ];
  const raft = (ids, more = {}) =>
    ids.map((id) =>
      member(id, {
        NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
        NORNICDB_CLUSTER_RAFT_PEERS: ids.map((peer) => `${peer}:${address(peer)}`).join(),
        ...more,
      }),
    );
  const region = (own, ids, other, otherIds) =>
    raft(ids, {
      NORNICDB_CLUSTER_REGION_ID: own,
      NORNICDB_CLUSTER_REMOTE_REGIONS: otherIds.map((id) => `${other}:${address(id)}`).join(),
    });
  const pair = (id, role, peer) =>
    member(id, {
      NORNICDB_CLUSTER_HA_ROLE: role,
      NORNICDB_CLUSTER_HA_PEER_ADDR: address(peer),
      NORNICDB_CLUSTER_HA_SYNC_MODE: "sync",
      NORNICDB_CLUSTER_HA_ARBITER: "witness",
      NORNICDB_CLUSTER_HA_ARBITER_ADDR: address("d"),
    });
  const three = ["a", "b", "c"];
  if (mode === "standalone") return [["a", {}]];
  if (mode === "ha_standby") return [pair("a", "primary", "b"), pair("b", "standby", "a")];
  if (mode === "raft") return raft(three);
  return [...region("eu", three, "us", ["d"]), ...region("us", ["d"], "eu", three)];
}

/** A child process that can be killed and started again. */
class Child {
  url;
  #process;
  #errors = "";

  constructor(args, options) {
    this.args = args;
    this.options = options;
  }

  async start() {
    const child = spawn("node", this.args, { ...this.options, stdio: ["ignore", "pipe", "pipe"] });
    this.#process = child;
    this.ended = once(child, "close");
    child.stderr.on("data", (bytes) => {
      this.#errors += bytes;
    });
    for await (const line of createInterface({ input: child.stdout })) {
      child.stdout.resume();
      this.url = /http:\/\/[\d.:]+/.exec(line)?.[0];
      return line;
    }
    await this.ended;
    throw new Error(`${this.args.join(" ")} did not start:\n${this.#errors}`);
  }

  /** @returns the exit code */
  async kill(signal) {
    this.#process?.kill(signal);
    return (await this.ended)?.[0];
  }

  /** @returns undefined if the node does not respond */
  async request(target, options) {
    try {
      const signal = AbortSignal.timeout(WAIT_MS_MAX);
      const response = await fetch(`${this.url}${target}`, { ...options, signal });
      return { status: response.status, body: await response.json() };
    } catch {
      return undefined;
    }
  }
}

async function until(what, attempt) {
  const deadline = performance.now() + WAIT_MS_MAX;
  while (performance.now() < deadline) {
    const result = await attempt();
    if (result) return result;
    await sleep(50);
  }
  throw new Error(`timed out waiting until ${what}`);
}

async function put(node, key) {
  const options = { method: "PUT", body: `value of ${key}`, headers: { "idempotency-key": key } };
  const response = await node.request(`/keys/${key}`, options);
  return response?.status === 200 ? response.body : undefined;
}

/** @param mayLag - the node is in another region, which receives writes asynchronously */
async function assertHas(node, keys, mayLag) {
  for (const key of keys) {
    const { body } = await until(`${key} can be read`, async () => {
      const response = await node.request(`/keys/${key}`);
      return (response?.status === 200 || (response?.status === 404 && !mayLag)) && response;
    });
    assert.deepEqual(body, { value: `value of ${key}` }, `acknowledged write ${key} is lost`);
  }
}

function findLeader(nodes) {
  return until("a leader is elected", async () => {
    const health = await Promise.all(nodes.map((node) => node.request("/health")));
    return nodes.find((_, at) => health[at]?.body.isLeader);
  });
}

/** Writes through every node. @returns the killed leader, and the keys that were acknowledged */
async function killLeaderUnderLoad(nodes) {
  const acknowledged = [];
  let isWriting = true;
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (let n = 0; isWriting; n += 1) {
      const key = `k${writer}-${n}`;
      if (await put(nodes[(writer + n) % nodes.length], key)) acknowledged.push(key);
      else await sleep(50);
    }
  });
  try {
    await until("writes are acknowledged", () => acknowledged.length >= WRITES_BEFORE_KILL);
    const leader = await findLeader(nodes);
    await leader.kill("SIGKILL");
    return { leader, acknowledged };
  } finally {
    isWriting = false;
    await Promise.all(writers);
  }
}

/** Outside the ephemeral range, where an outgoing connection could take one before its node does. */
async function reservePorts(ids) {
  const ports = {};
  let port = 10_000 + Math.floor(Math.random() * 9_000);
  for (const id of ids) {
    while (ports[id] === undefined) {
      port += 1;
      const server = createServer().listen(port, "127.0.0.1");
      const isFree = await once(server, "listening").catch(() => false);
      if (!isFree) continue;
      await once(server.close(), "close");
      ports[id] = port;
    }
  }
  return ports;
}

/**
 * @param program - the front end
 * @param nornicd - the server's program, which runs the pair's witness
 * @param folder - an existing directory for the data
 */
export async function tryFrontEnd(mode, { program, nornicd, folder, env = process.env }) {
  const ports = await reservePorts(["a", "b", "c", "d"]);
  const child = (id, args, variables) => {
    const own = { NORNICDB_DATA_DIR: path.join(folder, `${mode}-${id}`), PORT: "0" };
    return new Child(args, { cwd: folder, env: { ...env, ...own, ...variables } });
  };
  const nodes = environments(mode, ports).map(([id, variables]) =>
    child(id, [program], { NORNICDB_CLUSTER_NODE_ID: id, ...variables }),
  );
  const witness = child("d", [nornicd, "--witness"], {
    NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${ports.d}`,
    NORNICDB_HTTP_ADDR: "127.0.0.1:0",
  });
  try {
    if (mode === "ha_standby") await witness.start();
    for (const line of await Promise.all(nodes.map((node) => node.start()))) {
      assert.ok(line.startsWith(`${mode} node`), line);
    }
    const local = nodes.slice(0, 3);
    const { leader, acknowledged } = await killLeaderUnderLoad(local);
    const survivors = local.filter((node) => node !== leader);
    if (survivors.length > 0) await assertHas(await findLeader(survivors), acknowledged, false);
    await leader.start();
    const retried = await until("a retry succeeds", () => put(leader, acknowledged[0]));
    assert.equal(retried.replayed, true);
    await until("writes resume", () => put(leader, "last"));
    const keys = [...acknowledged, "last"];
    await Promise.all(nodes.map((node) => assertHas(node, keys, !local.includes(node))));
    for (const node of nodes) assert.equal(await node.kill("SIGTERM"), 0);
  } finally {
    await Promise.all([...nodes, witness].map((one) => one.kill("SIGKILL")));
  }
}
