import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { matchesGlob } from "node:path";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { parseAllDocuments } from "yaml";
import { parseRunOptions } from "../../../cmd/run/command-line.ts";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { loadConfig } from "../../../pkg/config/index.ts";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { SUPERVISOR_LIMITS } from "../../../pkg/supervisor/limits.ts";
import { testDirectory } from "../../harness/access.ts";
import { NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import {
  exampleProject,
  readExample,
  startHaproxy,
  startMember,
  upload,
  workOnVolume,
} from "../../harness/runbooks/example-application.ts";
import { until } from "../../harness/until.ts";
import { expectHealthy } from "../../harness/verdicts.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

const DOCKERFILE = readExample("Dockerfile");
const COMMAND = JSON.parse(DOCKERFILE.split("\nCMD ")[1]);
const DOCKER_STOP_MS = 10_000;
const CLOSE_MS = 10_000;
/** As measured in docs/benchmarks.md. */
const LOG_MS_PER_MB = 65;
const OBJECTS = parseAllDocuments(readExample("kubernetes.yaml").replaceAll("#backup ", "")).map(
  (one) => one.toJS(),
);
const { metadata, spec } = OBJECTS.find(({ kind }) => kind === "StatefulSet");
const PROXY = OBJECTS.find(({ kind }) => kind === "ConfigMap").data["haproxy.cfg"];
const [container] = spec.template.spec.containers;
const PODS = Array.from({ length: spec.replicas }, (_, at) => `${metadata.name}-${at}`);

function environmentOf(pod: string): Record<string, string> {
  const ofImage = [...DOCKERFILE.matchAll(/ (PORT|DATABASE_FILE|NORNICDB_\w+)=(\S+)/g)];
  const env = Object.fromEntries(ofImage.map((one) => one.slice(1)));
  for (const { name, value } of container.env)
    env[name] = value?.replace(/\$\((\w+)\)/g, (_, other) => env[other]) ?? pod;
  return env;
}

it.each(["Deployment", "StatefulSet"])(
  "the manifest's %s meets the Pod Security Standard restricted, and survives the loss of a machine",
  (kind) => {
    const { selector, template } = OBJECTS.find((one) => one.kind === kind).spec;
    expect(template.spec).toMatchObject({
      securityContext: {
        runAsNonRoot: true,
        runAsUser: expect.any(Number),
        seccompProfile: { type: "RuntimeDefault" },
      },
      topologySpreadConstraints: [{ labelSelector: selector }],
      containers: [
        { securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } } },
      ],
    });
    const budgets = OBJECTS.filter((one) => one.kind === "PodDisruptionBudget");
    expect(budgets.map(({ spec }) => spec)).toContainEqual({ maxUnavailable: 1, selector });
  },
);

it("the image lists the database but not the data directory, and contains no database", () => {
  const env = environmentOf(PODS[0]);
  const isListed = (file: string) => `${file}/`.startsWith(`${env.NORNICDB_FILES}/`);
  expect([env.DATABASE_FILE, env.NORNICDB_DATA_DIR].map(isListed)).toEqual([true, false]);
  const patterns = readExample("Dockerfile.dockerignore").match(/^[^#\n].*/gm);
  const isIgnored = (file: string) => patterns.some((one) => matchesGlob(file, one));
  const data =
    "app.db db/app.db db/app.db-wal prisma/dev.sqlite a.sqlite3 db/a.db.original db/a.db.nornic backup storage";
  expect(data.split(" ").filter((file) => !isIgnored(file))).toEqual([]);
  expect(["app.mjs", "src/users.db.ts", "src/backup"].filter(isIgnored)).toEqual([]);
});

it("a stop has time for the application, its last files and the handover", () => {
  const { stopTimeoutMs } = parseRunOptions(COMMAND.slice(2));
  const filesMs = (FILE_LIMITS.totalBytesMax / 1e6) * LOG_MS_PER_MB;
  const unitSeconds = Number(/^TimeoutStopSec=(\d+)/m.exec(readExample("app.service"))?.[1]);
  for (const seconds of [spec.template.spec.terminationGracePeriodSeconds, unitSeconds])
    expect(seconds * 1_000).toBeGreaterThan(stopTimeoutMs + filesMs + CLOSE_MS);
  expect(stopTimeoutMs + SUPERVISOR_LIMITS.settleWaitMs).toBeLessThan(DOCKER_STOP_MS);
});

it("the proxy passes an upload that the application reads late", requires("haproxy"), async () => {
  const server = createServer(async (request, response) => {
    if (request.method === "PUT") await sleep(6_000);
    response.end(`${(await buffer(request).catch(() => "")).length}`);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, "listening");
  const { port } = server.address();
  const send = async (shipped: string) => {
    const [proxyPort] = await freePorts(1);
    const local = shipped
      .replace("parse-resolv-conf", "nameserver unused 127.0.0.1:9")
      .replace(/bind \S+/, `bind 127.0.0.1:${proxyPort}`)
      .replace(/\S+:8080"? port 7474/g, `127.0.0.1:${port}`);
    startHaproxy(testDirectory(), local);
    const proxy = `http://127.0.0.1:${proxyPort}`;
    await until("the proxy has a member", async () => (await fetch(proxy)).ok);
    return upload(proxy, "x".repeat(10_000_000));
  };
  const sizes = await Promise.all([PROXY, readExample("haproxy.cfg")].map(send));
  expect(sizes).toEqual(["10000000", "10000000"]);
});

/**
 * Runs the guide's update with a `kubectl` that only executes `doctor` in a pod.
 * @returns the steps that would have replaced a pod
 */
async function update(cwd: string, members: readonly { env: object }[]): Promise<string[]> {
  const page = readFileSync(`${ROOT}/docs/operations/deploy.md`, "utf8");
  const block = page.split("```").find((one) => one.includes("kubectl set image"));
  const ofPods = members.map(({ env }, at) => {
    const variables = Object.entries(env).map(([name, value]) => `${name}='${value}'`);
    return `"exec ${PODS[at]} -- nornicctl doctor") cd "${cwd}/${PODS[at]}" && ${variables.join(" ")} "${process.execPath}" "${NORNICCTL}" doctor >&2;;`;
  });
  const steps = `"set image"*) echo image;; *'"partition":0'*) echo rest;;`;
  const kubectl = `kubectl() ( case "$*" in ${ofPods.join(" ")} ${steps} esac )`;
  const { stdout } = await promisify(execFile)("sh", ["-c", `${kubectl}\n${block}\ntrue`]);
  return stdout.match(/\w+/g) ?? [];
}

it("the manifest's members serve the example behind its proxy, through a rollout", {
  ...requires("haproxy"),
  ...repetition(),
}, async () => {
  const cwd = exampleProject();
  writeFileSync(`${cwd}/secret`, "the secret of this application");
  writeFileSync(`${cwd}/tokens`, "admin ops token-of-the-operator");
  writeFileSync(`${cwd}/backup.key`, randomBytes(32).toString("base64"));
  const declared = container.ports.map(({ containerPort }) => containerPort);
  const [proxyPort, ...free] = await freePorts(1 + PODS.length * declared.length);
  const portOf = (pod: string, port: unknown) =>
    free[declared.indexOf(Number(port)) * PODS.length + PODS.indexOf(pod)];
  const urlOf = (pod: string, port: string) =>
    `http://127.0.0.1:${portOf(pod, container.ports.find(({ name }) => name === port).containerPort)}`;
  const start = (pod: string) => {
    const shipped = environmentOf(pod);
    expect(loadConfig({ env: shipped }).config.backup.restoreIfEmpty).toBe(true);
    const given = {
      ...Object.fromEntries(Object.entries(shipped).filter(([name]) => !name.includes("_S3_"))),
      NORNICDB_BACKUP_URL: `file://${cwd}/backup`,
      NORNICDB_FILES: shipped.NORNICDB_FILES.replace("/data/", ""),
    };
    const addresses = new RegExp(`(?:0.0.0.0|([\\w-]+).${spec.serviceName}):(\\d+)`, "g");
    const text = JSON.stringify({ ...given, PORT: `${portOf(pod, given.PORT)}` })
      .replace(addresses, (_, host = pod, port) => `127.0.0.1:${portOf(host, port)}`)
      .replaceAll('"/data', `"${cwd}/${pod}`)
      .replaceAll('"/secrets', `"${cwd}`);
    const env = JSON.parse(text);
    const volume = workOnVolume(cwd, `${cwd}/${pod}`);
    return { ...startMember(volume, COMMAND, env, urlOf(pod, "admin")), env };
  };
  const passes = async (pod: string, { httpGet }) =>
    (await fetch(urlOf(pod, httpGet.port) + httpGet.path)).ok;

  const proxy = `http://127.0.0.1:${proxyPort}`;
  // The resolver stays configured, but has no name to look up.
  const local = PROXY.replace("parse-resolv-conf", "nameserver unused 127.0.0.1:9")
    .replace("bind :8080", `bind 127.0.0.1:${proxyPort}`)
    .replace(
      /"([\w-]+)\.app-nodes\S+:(\d+)" port (\d+)/g,
      (_, pod, port, check) => `127.0.0.1:${portOf(pod, port)} port ${portOf(pod, check)}`,
    );
  startHaproxy(cwd, local);
  const members = PODS.map(start);
  for (const { env } of members) expect(await run(["wait"], env)).toMatchObject({ exit: 0 });
  await until("the proxy has a member", async () => (await fetch(proxy)).ok);
  const link = await upload(proxy, "A poster");
  for (const [at, pod] of PODS.entries()) {
    expect(await members[at].kill("SIGTERM")).toMatchObject({ code: 0 });
    if (at === 0) expect(await update(cwd, members)).toEqual([]);
    members[at] = start(pod);
    await until(`${pod} is ready`, () => passes(pod, container.readinessProbe));
    expect(await passes(pod, container.startupProbe)).toBe(true);
    expect(await passes(pod, container.livenessProbe)).toBe(true);
    await until("the proxy has a member", async () => (await fetch(proxy)).ok);
    const sale = await fetch(`${proxy}/${pod}`, { method: "POST", body: "Ada" });
    expect(await sale.json()).toEqual({ sold: at + 1 });
    expect(await (await fetch(proxy + link)).text()).toBe("A poster");
  }
  const urls = PODS.map((pod) => urlOf(pod, "admin"));
  const NORNICDB_TOKEN = "token-of-the-operator";
  await expectHealthy(
    members.map(({ env }, at) => ({ url: urls[at], env: { ...env, NORNICDB_TOKEN } })),
  );
  expect(await update(cwd, members)).toEqual(["image", "rest"]);
});
