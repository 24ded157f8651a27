// Runs the first program of each entry point against an installation. Each function takes the
// checkout, and the `cwd` and `env` of the installation.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { LocalCluster, loopbackAddresses } from "../cmd/testing/launcher/index.ts";
import { frontEndNode, survivesLeaderKill } from "./try-front-end.mjs";
import { link, outputOf } from "./try-programs.mjs";

const PAGES = ["README.md", "docs/reference/library.md", "docs/database/README.md"];
const IDS = ["a", "b", "c"];
const BOLT_ADDRESS = "127.0.0.1:7687";
const FIND = '"MATCH (p:Person {name: $name}) RETURN p.name AS name", { name }';

/**
 * The programs by the function that they call. Each stores and prints the name Ada. `read` is an
 * expression that finds the stored `name`. A program without a `replicator` is a client of `nornicd`.
 */
const PROGRAMS = {
  openReplicator: {
    replicator: "replicator",
    read: '(await storage.getNode(name, await replicator.read("QUORUM")))?.properties.name',
  },
  openSqlite: {
    replicator: "db.replicator",
    read: '(await db.query("SELECT name FROM people WHERE name = ?", [name], { level: "QUORUM" }))[0]?.name',
  },
  openStateMachine: {
    replicator: "node.replicator",
    read: 'await node.read(({ names }) => (names.has(name) ? name : undefined), { level: "QUORUM" })',
  },
  "neo4j.driver": { read: `(await driver.executeQuery(${FIND})).records[0]?.get("name")` },
  openGraph: {
    replicator: "graph.replicator",
    read: `(await graph.query(${FIND}, { level: "QUORUM" })).records[0]?.name`,
  },
};

function readPrograms(root) {
  const pages = PAGES.map((page) => readFileSync(path.join(root, page), "utf8"))
    .map((text) => text.split("\n## Options of reads and writes")[0])
    .join("");
  const blocks = [...pages.matchAll(/^```\w*\n(.*?)^```/gms)].map(([, text]) => text);
  const texts = blocks.filter((text) => /^import /m.test(text));
  const known = Object.keys(PROGRAMS);
  const calls = texts.map((text) => known.find((call) => text.includes(`${call}(`)));
  assert.deepEqual(new Set(calls), new Set(known), "PROGRAMS must list the programs of PAGES");
  return texts.map((text, at) => ({ text, call: calls[at], ...PROGRAMS[calls[at]] }));
}

/** Runs every program on a single node, with only the Bolt address changed. */
export function tryReadme(root, boltAddress, inFolder) {
  link(root, "neo4j-driver", inFolder.cwd);
  for (const { text } of readPrograms(root))
    assert.match(outputOf("readme.mjs", text.replace(BOLT_ADDRESS, boltAddress), inFolder), /Ada/);
}

/**
 * Suspends a program before its last statement, which closes the node, until SIGTERM. Meanwhile it
 * serves the routes of examples/front-end; a PUT repeats the program's own write with another name.
 */
function asFrontEnd({ text, read, replicator }) {
  const statements = text.split(/(?<=;\n)/);
  const write = statements.find((statement) => statement.includes('"Ada"'));
  return `${statements.slice(0, -1).join("")}
async function respond({ method, url }) {
  if (url === "/health") return [200, { isLeader: ${replicator}?.isLeader() }];
  const name = url.replace("/keys/", "value of ");
  if (method === "PUT") {
    ${write.replaceAll(/"ada"/gi, "name")}
    return [200, {}];
  }
  const value = ${read};
  return [value === undefined ? 404 : 200, { value }];
}
const server = (await import("node:http")).createServer(async (request, response) => {
  const [status, body] = await respond(request).catch((error) => {
    console.error(error);
    return [503, {}];
  });
  response.writeHead(status).end(JSON.stringify(body));
});
server.listen(0, "127.0.0.1", () => console.log("raft node at http://127.0.0.1:" + server.address().port));
await new Promise((resolve) => process.once("SIGTERM", resolve));
server.close();
${statements.at(-1)}`;
}

/** A `nornicd` process and a client of it, which keeps running when the server is killed. */
function serverWithClient(servers, id, boltAddress, client) {
  const environment = { NORNICDB_BOLT_ENABLED: "true", NORNICDB_BOLT_ADDR: boltAddress };
  let started;
  return {
    ...client,
    async start() {
      await servers.launch(id, { environment });
      started ??= client.start();
      await started;
    },
    isLeader: () => servers.isOk(id, "/leader"),
    async kill(signal) {
      if (signal === "SIGTERM") assert.equal(await client.kill(signal), 0);
      return servers.kill(id, signal);
    },
  };
}

async function tryOnThreeNodes(program, name, nornicd, { cwd, env }) {
  const options = {
    topology: { mode: "raft", voters: IDS },
    addresses: await loopbackAddresses(IDS),
    directory: path.join(cwd, name),
    process: { program: nornicd, runtime: "node", inherited: env, cwd },
  };
  const servers = new LocalCluster(options);
  const applications = new LocalCluster({
    ...options,
    // The launcher's default would make `openGraph` serve HTTP.
    environment: () => ({ NORNICDB_HTTP_ADDR: undefined }),
  });
  const nodes = [...(await loopbackAddresses(IDS))].map(([id, boltAddress]) => {
    const file = path.join(cwd, `${name}-${id}.mjs`);
    writeFileSync(file, asFrontEnd(program).replace(BOLT_ADDRESS, boltAddress));
    applications.programs.set(id, file);
    const node = frontEndNode(applications, id, "raft", /Ada/);
    return program.replicator ? node : serverWithClient(servers, id, boltAddress, node);
  });
  try {
    await survivesLeaderKill(nodes);
  } catch (error) {
    const logs = IDS.map(
      (id) => `${id}: ${(servers.log(id) + applications.log(id)).slice(-2_000)}`,
    );
    throw new Error([`README, ${program.call}: ${error.message}`, ...logs].join("\n"));
  } finally {
    await Promise.all([servers.close(), applications.close()]);
  }
}

/** Runs every program on each of three Raft nodes, and kills the leader while they write. */
export async function tryReadmeOnThreeNodes(root, nornicd, inFolder) {
  link(root, "neo4j-driver", inFolder.cwd);
  for (const [at, program] of readPrograms(root).entries())
    await tryOnThreeNodes(program, `readme-${at}`, nornicd, inFolder);
}
