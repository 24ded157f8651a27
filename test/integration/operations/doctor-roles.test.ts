import { execFileSync } from "node:child_process";
/** `doctor` on each kind of process, running and after a failed start. */

import { once } from "node:events";
import { chmodSync, chownSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { openStateMachine } from "../../../pkg/api/index.ts";
import { clearStartFailure } from "../../../pkg/data-dir/start-failure.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { testDirectory } from "../../harness/access.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { bundleUrl, startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { runNode, runNornicd } from "../../harness/run-program.ts";
import { doctorOf } from "../../harness/verdicts.ts";
import { run } from "../../support/nornicctl.ts";

const TOKEN = "token-of-the-operator";
const freeAddress = async () => `127.0.0.1:${(await freePorts(1))[0]}`;

function fileOf(content: string): string {
  const file = `${testDirectory()}/file`;
  writeFileSync(file, content);
  return file;
}

async function occupy() {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${Object(server.address()).port}`, server };
}

async function serve(environment: Record<string, string>, ...args: string[]) {
  const server = await startNornicd({ dataDir: environment.NORNICDB_DATA_DIR, environment, args });
  onTestFinished(async () => void (await server.kill("SIGKILL")));
  return server;
}

async function openApplication(env: Record<string, string>) {
  const node = await openStateMachine(
    { initial: () => ({}), apply() {} },
    { env: { ...env, NORNICDB_CLUSTER_THREADS: "single" } },
    { logger: silentLogger },
  );
  onTestFinished(() => node.close());
  await node.apply(1);
  return node;
}

it.each([
  ["a server", []],
  ["a witness", ["--witness"]],
])("%s passes, except while it has not loaded a secret file", async (_, args) => {
  const valid = `admin ops ${TOKEN}`;
  const env = {
    NORNICDB_DATA_DIR: testDirectory(),
    NORNICDB_HTTP_ADDR: await freeAddress(),
    NORNICDB_AUTH_TOKENS_FILE: fileOf(valid),
    NORNICDB_TOKEN: TOKEN,
    ...(args.length > 0 && { NORNICDB_CLUSTER_BIND_ADDR: await freeAddress() }),
  };
  const { url } = await serve(env, ...args);
  const headers = { authorization: `Bearer ${TOKEN}` };
  const metrics = async () => (await fetch(`${url}/metrics`, { headers })).text();
  expect(await doctorOf(env)).toMatch(/^exit 0\n/);
  expect(await run(["wait", "--endpoint", url])).toMatchObject({ exit: 0 });

  writeFileSync(env.NORNICDB_AUTH_TOKENS_FILE, `${valid}\ninvalid`);
  await expect
    .poll(metrics, { interval: 500 })
    .toContain('nornicdb_problems{code="secret_not_loaded",severity="error"} 1');
  // As for a file that only the node's user cannot read.
  const readable = { ...env, NORNICDB_AUTH_TOKENS_FILE: fileOf(valid) };
  expect(await doctorOf(readable)).toMatch(/^exit 2\n.*\nfail +secret_not_loaded/s);
  writeFileSync(env.NORNICDB_AUTH_TOKENS_FILE, `${valid}\n`);
  await expect.poll(metrics, { interval: 500 }).not.toContain("secret_not_loaded");
});

it("a node passes whose certificate does not name the bound address", async () => {
  const authority = await makeAuthority("ours");
  const tls = await issueCertificate(authority, "*.nodes.localhost", undefined, "none", {
    ip: "127.0.0.2",
  });
  const env = {
    NORNICDB_DATA_DIR: testDirectory(),
    NORNICDB_ADMIN_ADDR: await freeAddress(),
    NORNICDB_TLS_ENABLED: "true",
    NORNICDB_TLS_CERT_FILE: fileOf(tls.certificate),
    NORNICDB_TLS_KEY_FILE: fileOf(tls.key),
  };
  await openApplication(env);
  expect(await doctorOf(env, "--ca-file", fileOf(authority.cert))).toMatch(
    /^exit 0\n.*no recovery/s,
  );
  expect(await doctorOf(env)).toMatch(/^exit 2\n.*--ca-file/s);
});

it("wait trusts a private authority, and ends with the cause without it", async () => {
  const tls = await issueCertificate(await makeAuthority("ours"), "n1");
  const { replicator } = await openApplication({
    NORNICDB_DATA_DIR: testDirectory(),
    NORNICDB_ADMIN_ADDR: "127.0.0.1:0",
    NORNICDB_TLS_ENABLED: "true",
    NORNICDB_TLS_CERT_FILE: fileOf(tls.certificate),
    NORNICDB_TLS_KEY_FILE: fileOf(tls.key),
  });
  const wait = ["wait", "--endpoint", replicator.adminUrl()!];
  expect(await run(wait, { NORNICDB_CA_FILE: fileOf(tls.authority) })).toMatchObject({ exit: 0 });
  expect(await run([...wait, "--timeout", "1s"])).toMatchObject({
    exit: 2,
    out: expect.stringMatching(/not ready: .*NORNICDB_CA_FILE/),
  });
});

it("a server reports the changes of its configuration file that a reload has not applied", async () => {
  const env = {
    NORNICDB_DATA_DIR: testDirectory(),
    NORNICDB_HTTP_ADDR: await freeAddress(),
    NORNICDB_CONFIG: fileOf("scrub_interval: 1h"),
  };
  const server = await serve(env);
  const health = async () => (await fetch(`${server.url}/health`)).text();
  const edit = (text: string) => writeFileSync(env.NORNICDB_CONFIG, text);
  edit("scrub_interval: 2h\ntls: {min_version: '1.3'}");
  await expect.poll(health).toContain("not in effect: scrub_interval, tls.min_version");
  server.process.kill("SIGHUP");
  await expect.poll(health).toContain('not in effect: scrub_interval"');
  edit("# A comment.\nscrub_interval: 1h\ntls: {min_version: '1.3'}\nlog: {level: warn}");
  await expect.poll(health).not.toContain("settings_changed");
});

it("a stopped application is not judged by the ports of the graph's server", async () => {
  const env = { NORNICDB_DATA_DIR: testDirectory() };
  await (await openApplication(env)).close();
  const report = await doctorOf({ ...env, NORNICDB_BOLT_ADDR: (await occupy()).address });
  expect(report).toMatch(/^exit 0\n/);
  expect(report).not.toContain(" port ");
});

it("a failed start is reported until a start succeeds, which a second process does not undo", async () => {
  const { address, server } = await occupy();
  const stopped = { NORNICDB_DATA_DIR: testDirectory(), NORNICDB_HTTP_ENABLED: "false" };
  const env = { ...stopped, NORNICDB_HRANA_ADDR: address, NORNICDB_LOCK_TIMEOUT: "0s" };
  await runNornicd(["sqlite"], env);
  // A program may set the address in its code.
  expect(await doctorOf(stopped)).toMatch(
    /^exit 2\n.*\nfail +last start .*HRANA_ADDR.*EADDRINUSE/s,
  );
  await once(server.close(), "close");
  const node = await serve(env, "sqlite");
  expect((await runNornicd(["sqlite"], env)).err).toContain("locked");
  await run(["wait", "--endpoint", node.url]);
  expect(await doctorOf(env)).toMatch(/^exit 0\n.*\nok +running node/s);
  await node.kill("SIGTERM");
  expect(await doctorOf(env)).toMatch(/^exit 0\n.*no recovery is needed/s);
});

it(
  "root restores nothing into a volume that the node's user cannot write",
  requires("namespaces"),
  async () => {
    const home = testDirectory();
    const common = { NORNICDB_BACKUP_URL: `file://${home}/backup`, NORNICDB_HTTP_ENABLED: "false" };
    await (await openApplication({ ...common, NORNICDB_DATA_DIR: `${home}/lost` })).close();
    const volume = `${home}/app volume`;
    const env = { ...common, NORNICDB_DATA_DIR: volume };
    mkdirSync(`${home}/app`);
    chmodSync(home, 0o755);
    mkdirSync(volume, 0o755);
    onTestFinished(() => clearStartFailure(volume));
    const program = `import { openStateMachine } from "${bundleUrl("index")}";
    process.setuid(65534);
    await openStateMachine({ initial: () => ({}), apply() {} }, { env: process.env });`;
    expect((await runNode(["--input-type=module", "--eval", program], env)).err).toContain(
      "EACCES",
    );
    const refusal = await doctorOf(env, "--yes");
    expect(refusal).toMatch(/^exit 2\n.*last start .*EACCES.*chown -R 65534/s);
    expect(readdirSync(volume)).toEqual([]);
    // A stranger's attempt to start says nothing about the node of another user.
    chownSync(volume, 65533, 65533);
    expect(await doctorOf(env)).not.toContain("last start");
    execFileSync("sh", { input: /mkdir -p .*/.exec(refusal)?.[0], cwd: home });
    expect([volume, `${home}/app`].map((one) => statSync(one).uid)).toEqual([65534, 0]);
    expect(await doctorOf(env, "--yes")).toMatch(/^exit 0\n.*step 1/s);
    expect(await doctorOf(env)).not.toContain("last start");
  },
);
