import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseAllDocuments } from "yaml";
import { freePorts, spawnServer } from "../../../cmd/testing/launcher/index.js";
import { loadConfig } from "../../../pkg/config/index.js";
import { ROOT } from "../../harness/nornicd.js";
import { linkedProject, saveFiles } from "../../harness/runbooks/project.js";
import { expectHealthy } from "../../harness/verdicts.js";
import { run } from "../../support/nornicctl.js";

const read = (name: string) => readFileSync(`${ROOT}/examples/deploy/application/${name}`, "utf8");
const DOCKERFILE = read("Dockerfile");
const { metadata, spec } = parseAllDocuments(read("kubernetes.yaml")).at(-1)!.toJS();
const [container] = spec.template.spec.containers;
const PODS = Array.from({ length: spec.replicas }, (_, at) => `${metadata.name}-${at}`);
const TOKEN = "token-of-the-operator";

function environmentOf(pod: string): Record<string, string> {
  const ofImage = [...DOCKERFILE.matchAll(/ (PORT|NORNICDB_\w+)=(\S+)/g)].map((one) =>
    one.slice(1),
  );
  const env = Object.fromEntries(ofImage);
  for (const { name, value, valueFrom } of container.env)
    env[name] =
      value?.replace(/\$\((\w+)\)/g, (_, other) => env[other]) ??
      (valueFrom.fieldRef ? pod : TOKEN);
  return env;
}

it("the application's manifest runs the tutorial's program through a rolling restart", async () => {
  const cwd = linkedProject();
  saveFiles("docs/tutorial.md", cwd);
  writeFileSync(`${cwd}/secret`, "the secret of this application");
  writeFileSync(`${cwd}/tokens`, `admin ops ${TOKEN}`);
  const declared = container.ports.map(({ containerPort }) => containerPort);
  const free = await freePorts(PODS.length * declared.length);
  const portOf = (pod: string, port: unknown) =>
    free[declared.indexOf(Number(port)) * PODS.length + PODS.indexOf(pod)];
  const urlOf = (pod: string, port: string) =>
    `http://127.0.0.1:${portOf(pod, container.ports.find(({ name }) => name === port).containerPort)}`;
  const start = async (pod: string) => {
    const given = environmentOf(pod);
    expect(() => loadConfig({ env: given })).not.toThrow();
    const addresses = new RegExp(`(?:0.0.0.0|([\\w-]+).${spec.serviceName}):(\\d+)`, "g");
    const text = JSON.stringify({ ...given, PORT: `${portOf(pod, given.PORT)}` })
      .replace(addresses, (_, host = pod, port) => `127.0.0.1:${portOf(host, port)}`)
      .replace('"/data"', `"${cwd}/${pod}"`)
      .replaceAll('"/secrets', `"${cwd}`);
    const env = JSON.parse(text);
    const server = spawnServer({
      program: path.join(cwd, JSON.parse(DOCKERFILE.split("\nCMD ")[1])[1]),
      environment: { ...env, NORNICDB_HTTP_ADDR: undefined, NORNICDB_BOLT_ENABLED: undefined },
      parseListening: () => ({ event: "listening", http: urlOf(pod, "admin") }),
    });
    onTestFinished(async () => void (await server.kill("SIGKILL")));
    return { ...(await server.ready), env };
  };

  const nodes = await Promise.all(PODS.map(start));
  await expectHealthy(nodes);
  const wait = ["wait", "--endpoint", nodes.map(({ url }) => url).join()];
  for (const [at, pod] of PODS.entries()) {
    expect(await nodes[at].kill("SIGTERM")).toMatchObject({ code: 0 });
    const [waited] = await Promise.all([run(wait), start(pod)]);
    expect(waited).toMatchObject({ exit: 0 });
    for (const { httpGet } of [
      container.startupProbe,
      container.livenessProbe,
      container.readinessProbe,
    ])
      expect((await fetch(urlOf(pod, httpGet.port) + httpGet.path)).status).toBe(200);
    const sale = await fetch(`${urlOf(pod, "http")}/${pod}`, { method: "POST", body: "Ada" });
    expect(await sale.json()).toEqual({ sold: at + 1 });
  }
});
