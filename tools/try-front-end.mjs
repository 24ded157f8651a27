// Runs examples/front-end/server.mjs in one mode, kills its leader with SIGKILL under load, and
// checks every acknowledged write. The process tests and the package check both use it.
import assert from "node:assert/strict";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LocalCluster, loopbackAddresses } from "../cmd/testing/launcher/index.ts";

export const MODES = ["standalone", "ha_standby", "raft", "multi_region"];

/** Detects a hang; it is not a bound on speed. */
const WAIT_MS_MAX = 120_000;
const WRITERS = 4;
const WRITES_BEFORE_KILL = 40;

const THREE = ["a", "b", "c"];
const WITNESS = "w";

/** For each mode, the nodes that run the front end, and their topology. */
const CLUSTERS = {
  standalone: { ids: ["a"] },
  ha_standby: { ids: ["a", "b"], members: ["a", "b"], witness: WITNESS, isAnonymous: true },
  raft: { ids: THREE, voters: THREE },
  multi_region: { ids: [...THREE, "d"], regions: { eu: THREE, us: ["d"] } },
};

/**
 * One process of the front end, which prints `MODE node at URL` when it is listening.
 * @param expected - matches what it prints before that line
 */
export function frontEndNode(cluster, id, mode, expected = /^$/) {
  return {
    async start() {
      let output = "";
      const parseListening = (line) => {
        const http = /http:\/\/[\d.:]+/.exec(line)?.[0];
        if (http !== undefined) return { line, http, output };
        output += line;
      };
      const { listening } = await cluster.launch(id, { parseListening });
      assert.ok(listening.line.startsWith(`${mode} node`), listening.line);
      assert.match(listening.output, expected);
    },
    async isLeader() {
      return (await this.request("/health"))?.body.isLeader;
    },
    kill: (signal) => cluster.kill(id, signal),
    /** @returns undefined if the node does not respond */
    async request(target, options) {
      try {
        const signal = AbortSignal.timeout(WAIT_MS_MAX);
        const response = await fetch(`${cluster.node(id).url}${target}`, { ...options, signal });
        return { status: response.status, body: await response.json() };
      } catch {
        return undefined;
      }
    },
  };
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
    const leads = await Promise.all(nodes.map((node) => node.isLeader()));
    return nodes.find((_, at) => leads[at]);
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

/**
 * Starts the nodes, kills and restarts the leader, reads every acknowledged write, and stops them.
 * @param nodes - those after the third are in another region
 * @param onRestart - receives the restarted node, and a key that was written before the kill
 */
export async function survivesLeaderKill(nodes, onRestart) {
  await Promise.all(nodes.map((node) => node.start()));
  const local = nodes.slice(0, 3);
  const { leader, acknowledged } = await killLeaderUnderLoad(local);
  const survivors = local.filter((node) => node !== leader);
  if (survivors.length > 0) await assertHas(await findLeader(survivors), acknowledged, false);
  await leader.start();
  await onRestart?.(leader, acknowledged[0]);
  await until("writes resume", () => put(leader, "last"));
  const keys = [...acknowledged, "last"];
  await Promise.all(nodes.map((node) => assertHas(node, keys, !local.includes(node))));
  for (const node of nodes) assert.equal(await node.kill("SIGTERM"), 0);
}

/**
 * @param program - the front end
 * @param nornicd - the server's program, which runs the pair's witness
 * @param folder - an existing directory for the data
 */
export async function tryFrontEnd(mode, { program, nornicd, folder, env = process.env }) {
  const { ids, ...topology } = CLUSTERS[mode];
  const sync = mode === "ha_standby" ? { NORNICDB_CLUSTER_HA_SYNC_MODE: "sync" } : {};
  const cluster = new LocalCluster({
    topology: { mode, ...topology },
    addresses: await loopbackAddresses([...ids, WITNESS]),
    directory: path.join(folder, mode),
    environment: (id) => (id === WITNESS ? {} : { PORT: "0", ...sync }),
    // `env` selects the version of Node.js through its PATH.
    process: { program, runtime: "node", inherited: env, cwd: folder },
  });
  const nodes = ids.map((id) => frontEndNode(cluster, id, mode));
  try {
    if (mode === "ha_standby") await cluster.launch(WITNESS, { program: nornicd });
    await survivesLeaderKill(nodes, async (node, key) => {
      const retried = await until("a retry succeeds", () => put(node, key));
      assert.equal(retried.replayed, true);
    });
  } finally {
    await cluster.close();
  }
}
