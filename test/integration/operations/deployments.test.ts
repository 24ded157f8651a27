/** The deployments whose pages have no runbook test pass `doctor` on every node, and raise no alert. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { freePorts, spawnServer } from "../../../cmd/testing/launcher/index.ts";
import { testDirectory } from "../../harness/access.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICD, ROOT } from "../../harness/nornicd.ts";
import { KEYS, SeaweedProcess } from "../../harness/peers/seaweed-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { codeBlocks } from "../../harness/runbooks/markdown.ts";
import { type DeployedNode, doctorOf, expectHealthy } from "../../harness/verdicts.ts";
import {
  composeNodes,
  IMAGE,
  kubernetesNodes,
  read,
  TLS_CONTAINER,
} from "../../support/deploy-examples.ts";
import { repetition } from "../../support/lane-sampling.ts";

type Environment = Record<string, string>;

const SECRET = "0123456789abcdef".repeat(2);
const PORTS = ["7474", "7687", "7688", "7475", "7476", "7689"];

async function serve(env: Environment, ...args: string[]): Promise<DeployedNode> {
  const server = spawnServer({
    program: NORNICD,
    args,
    environment: { NORNICDB_BOLT_ENABLED: undefined, ...env },
  });
  onTestFinished(async () => void (await server.kill("SIGKILL")));
  return { url: (await server.ready).url, env };
}

/** Starts servers with their addresses moved to loopback, and their paths to temporary directories. */
async function deploy(
  nodes: readonly { id: string; env: Environment; files?: Environment }[],
): Promise<DeployedNode[]> {
  const ids = nodes.map(({ id }) => id);
  const ports = await freePorts(ids.length * PORTS.length);
  const started = nodes.map(({ id, env, files = {} }) => {
    const root = testDirectory();
    const localize = (text: string) =>
      text
        .replace(new RegExp(`([\\w-]+)[\\w.-]*:(${PORTS.join("|")})\\b`, "g"), (_, host, port) => {
          const owner = ids.indexOf(ids.includes(host) ? host : id);
          return `127.0.0.1:${ports[owner * PORTS.length + PORTS.indexOf(port)]}`;
        })
        .replace(/(?<=[" ])\/(?=data|etc|secrets|tls|var)/g, `${root}/`);
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(path.dirname(root + name), { recursive: true });
      writeFileSync(root + name, localize(text));
    }
    return serve(JSON.parse(localize(JSON.stringify(env))));
  });
  return Promise.all(started);
}

const inContainer = (env: Environment, files?: Environment) => ({
  id: env.NORNICDB_CLUSTER_NODE_ID,
  env: { NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:7688", ...IMAGE, ...env },
  files,
});

const onMachine = (id: string, yaml: string) => ({
  id,
  env: { ...IMAGE, NORNICDB_CONFIG: "/etc/nornic/nornicd.yaml" },
  files: { "/etc/nornic/nornicd.yaml": yaml, "/etc/nornic/secret": SECRET },
});

it("compose.yaml", repetition(), async () => {
  await expectHealthy(await deploy(composeNodes().map((env) => inContainer(env))));
});

for (const container of [TLS_CONTAINER, undefined])
  it(`kubernetes.yaml ${container ? "with" : "without"} TLS`, {
    ...requires("seaweedfs"),
    ...repetition(),
  }, async () => {
    const bucket = await SeaweedProcess.start();
    onTestFinished(() => bucket.close());
    const tls = await issueCertificate(await makeAuthority("ours"), "*.nodes.localhost");
    const files = {
      "/secrets/backup-key": SECRET,
      "/secrets/s3-key-id": KEYS[0].accessKeyId,
      "/secrets/s3-secret": KEYS[0].secretAccessKey,
      "/tls/tls.crt": tls.certificate,
      "/tls/tls.key": tls.key,
      "/tls/ca.crt": tls.authority,
    };
    const NORNICDB_BACKUP_S3_ENDPOINT = bucket.access().endpoint;
    const pods = kubernetesNodes(container).map((env) =>
      inContainer({ ...env, NORNICDB_BACKUP_S3_ENDPOINT }, files),
    );
    await expectHealthy(await deploy(pods));
  });

it("nornicd.yaml", repetition(), async () => {
  const yamlOf = (id: string) => read("nornicd.yaml").replace(/(?<=(addr|node_id): )n1/g, id);
  await expectHealthy(await deploy(["n1", "n2", "n3"].map((id) => onMachine(id, yamlOf(id)))));
});

it("the guide's primary region", async () => {
  const page = readFileSync(`${ROOT}/docs/guides/primary-region.md`, "utf8");
  const eu = codeBlocks(page).find(({ text }) => text.includes("node_id: eu1"))!.text;
  const us = eu.replace(/(?<!primary_region: )\b(eu|us)/g, (id) => (id === "eu" ? "us" : "eu"));
  const nodes = Object.entries({ eu, us }).flatMap(([region, yaml]) =>
    [1, 2, 3].map((n) => onMachine(region + n, yaml.replace(/(?<=(addr|node_id): ..)1/g, `${n}`))),
  );
  await expectHealthy(await deploy(nodes));
});

it("a node that restores at start, before and after a redeployment", repetition(), async () => {
  const NORNICDB_BACKUP_URL = `file://${testDirectory()}/main`;
  for (const status of [201, 200]) {
    const env = { NORNICDB_BACKUP_URL, NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" };
    const [node] = await deploy([inContainer({ ...env, NORNICDB_CLUSTER_NODE_ID: "n1" })]);
    expect(await httpRequest(`${node.url}/nodes/ada`, "PUT", {})).toMatchObject({ status });
    await expectHealthy([node]);
  }
});

it("a SQLite server with an admin listener", repetition(), async () => {
  const address = `127.0.0.1:${await freePorts(1)}`;
  const env = {
    NORNICDB_DATA_DIR: testDirectory(),
    NORNICDB_HRANA_ADDR: "127.0.0.1:0",
    NORNICDB_ADMIN_ADDR: address,
  };
  await serve(env, "sqlite");
  await expectHealthy([{ url: `http://${address}`, env }]);
});

it("SQLite servers without an admin listener", repetition(), async () => {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const envs = addresses.map((address, n) => ({
    NORNICDB_DATA_DIR: testDirectory(),
    NORNICDB_HRANA_ADDR: "127.0.0.1:0",
    NORNICDB_CLUSTER_MODE: "raft",
    NORNICDB_CLUSTER_NODE_ID: `n${n}`,
    NORNICDB_CLUSTER_BIND_ADDR: address,
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once",
    NORNICDB_CLUSTER_RAFT_PEERS: addresses.map((one, at) => `n${at}:${one}`).join(),
  }));
  await Promise.all(envs.map((env) => serve(env, "sqlite")));
  for (const env of envs)
    await expect.poll(() => doctorOf(env)).toMatch(/^exit 0\n.*\nok +running node/s);
});
