import { mkdirSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import { freePorts } from "../../../cmd/testing/launcher/index.js";
import { loadConfig } from "../../../pkg/config/index.js";
import { requires } from "../../harness/prerequisites.js";
import {
  exampleProject,
  readExample,
  startHaproxy,
  startMember,
} from "../../harness/runbooks/example-application.js";
import { until } from "../../harness/until.js";
import { expectHealthy } from "../../harness/verdicts.js";
import { repetition } from "../../support/lane-sampling.js";
import { run } from "../../support/nornicctl.js";

const DOCKERFILE = readExample("Dockerfile");
const OBJECTS = parseAllDocuments(readExample("kubernetes.yaml")).map((one) => one.toJS());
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

it("the manifest's members serve the example behind its proxy, through a rollout", {
  ...requires("haproxy"),
  ...repetition(),
}, async () => {
  const cwd = exampleProject();
  writeFileSync(`${cwd}/secret`, "the secret of this application");
  writeFileSync(`${cwd}/tokens`, "admin ops token-of-the-operator");
  const declared = container.ports.map(({ containerPort }) => containerPort);
  const [proxyPort, ...free] = await freePorts(1 + PODS.length * declared.length);
  const portOf = (pod: string, port: unknown) =>
    free[declared.indexOf(Number(port)) * PODS.length + PODS.indexOf(pod)];
  const urlOf = (pod: string, port: string) =>
    `http://127.0.0.1:${portOf(pod, container.ports.find(({ name }) => name === port).containerPort)}`;
  const start = (pod: string) => {
    const given = environmentOf(pod);
    expect(() => loadConfig({ env: given })).not.toThrow();
    const addresses = new RegExp(`(?:0.0.0.0|([\\w-]+).${spec.serviceName}):(\\d+)`, "g");
    const text = JSON.stringify({ ...given, PORT: `${portOf(pod, given.PORT)}` })
      .replace(addresses, (_, host = pod, port) => `127.0.0.1:${portOf(host, port)}`)
      .replaceAll('"/data', `"${cwd}/${pod}`)
      .replaceAll('"/secrets', `"${cwd}`);
    const env = JSON.parse(text);
    // The volume.
    mkdirSync(env.NORNICDB_DATA_DIR, { recursive: true });
    const command = JSON.parse(DOCKERFILE.split("\nCMD ")[1]);
    return { ...startMember(cwd, command, env, urlOf(pod, "admin")), env };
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
  for (const [at, pod] of PODS.entries()) {
    expect(await members[at].kill("SIGTERM")).toMatchObject({ code: 0 });
    members[at] = start(pod);
    await until(`${pod} is ready`, () => passes(pod, container.readinessProbe));
    expect(await passes(pod, container.startupProbe)).toBe(true);
    expect(await passes(pod, container.livenessProbe)).toBe(true);
    await until("the proxy has a member", async () => (await fetch(proxy)).ok);
    const sale = await fetch(`${proxy}/${pod}`, { method: "POST", body: "Ada" });
    expect(await sale.json()).toEqual({ sold: at + 1 });
  }
  const urls = PODS.map((pod) => urlOf(pod, "admin"));
  const NORNICDB_TOKEN = "token-of-the-operator";
  await expectHealthy(
    members.map(({ env }, at) => ({ url: urls[at], env: { ...env, NORNICDB_TOKEN } })),
  );
});
