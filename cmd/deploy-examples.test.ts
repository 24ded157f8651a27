import { readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { formatHostPort } from "../pkg/config/index.js";
import { loadSettings } from "../pkg/wiring/settings/load-settings.js";

const FILES = path.resolve(path.dirname(fileURLToPath(import.meta.url)), "../examples/deploy");
const read = (name: string) => readFileSync(path.join(FILES, name), "utf8");

const SECRETS: Readonly<Record<string, string>> = {
  NORNICDB_AUTH: "ops:0123456789abcdef",
  NORNICDB_TOKEN: "ops:0123456789abcdef",
  NORNICDB_CLUSTER_SECRET: "0123456789abcdef0123456789abcdef",
};
/** The environment that the image sets. */
const IMAGE = Object.fromEntries(
  [...read("Dockerfile").matchAll(/(NORNICDB_\w+)=(\S+)/g)].map(([, name, value]) => [name, value]),
) as Record<string, string>;

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: { readonly fieldRef?: { readonly fieldPath: string } };
}

function composeNodes(): readonly Record<string, string>[] {
  const { services } = parse(read("compose.yaml"), { merge: true }) as {
    readonly services: Record<string, { readonly environment: Record<string, string> }>;
  };
  return Object.values(services).map(({ environment }) => ({ ...environment, ...SECRETS }));
}

const CONFIG_MAPS: Readonly<Record<string, object>> = {
  "nornicdb-backup": {
    NORNICDB_BACKUP_URL: "s3://backups/nornicdb",
    NORNICDB_BACKUP_S3_ENDPOINT: "http://127.0.0.1:8333",
  },
};
const NAMESPACE = "databases";
const STATEFUL_SET = parseAllDocuments(read("kubernetes.yaml"))
  .map((document) => document.toJS())
  .find(({ kind }) => kind === "StatefulSet").spec;
const CONTAINER = STATEFUL_SET.template.spec.containers[0];

/** As the kubelet does it: `$(NAME)` expands to a variable defined earlier in the list. */
function kubernetesNodes(container = CONTAINER): readonly Record<string, string>[] {
  return Array.from({ length: STATEFUL_SET.replicas }, (_, at) => {
    const fields: Record<string, string> = {
      "metadata.name": `nornicdb-${at}`,
      "metadata.namespace": NAMESPACE,
    };
    const env: Record<string, string> = { ...CONFIG_MAPS[container.envFrom[0].configMapRef.name] };
    for (const { name, value, valueFrom } of container.env as readonly Variable[]) {
      const expanded = value?.replace(/\$\((\w+)\)/g, (text, other) => env[other] ?? text);
      env[name] = (expanded ??
        SECRETS[name] ??
        fields[valueFrom?.fieldRef?.fieldPath ?? ""]) as string;
    }
    return env;
  });
}

describe("examples/deploy", () => {
  it.each([
    ["compose.yaml", composeNodes()],
    ["kubernetes.yaml", kubernetesNodes()],
  ])("%s starts three nodes, each an initial voter with its own address", (_, nodes) => {
    expect(nodes).toHaveLength(3);
    for (const node of nodes) {
      const { config, warnings } = loadSettings({ env: { ...IMAGE, ...node }, flags: {} });
      const { nodeId, cluster } = config;
      expect(warnings.map(({ setting }) => setting)).toEqual(["NORNICDB_CLUSTER_SECRET"]);
      const initialVoters = node.NORNICDB_CLUSTER_RAFT_PEERS?.split(",");
      expect(initialVoters).toHaveLength(3);
      expect(initialVoters).toContain(`${nodeId}:${formatHostPort(cluster.advertise)}`);
    }
  });

  it("compose.yaml builds its image once", () => {
    const { services } = parse(read("compose.yaml"), { merge: true });
    expect(Object.keys(services).filter((name) => services[name].build)).toEqual(["n1"]);
  });

  it("kubernetes.yaml sends clients to names that resolve in other namespaces", () => {
    for (const node of kubernetesNodes()) {
      const { config } = loadSettings({ env: { ...IMAGE, ...node }, flags: {} });
      const host = `${config.nodeId}.${STATEFUL_SET.serviceName}.${NAMESPACE}.svc`;
      for (const { advertise, address } of [config.bolt, config.http]) {
        expect(advertise).toEqual({ host, port: address.port });
      }
    }
  });

  it("kubernetes-recovery.yaml has the image, identity and backup of the pod", () => {
    const job = parse(read("kubernetes-recovery.yaml").replaceAll("__POD__", "nornicdb-0"));
    const [container] = job.spec.template.spec.containers;
    const [own, pod] = [container, CONTAINER].map(
      (one) => loadSettings({ env: { ...IMAGE, ...kubernetesNodes(one)[0] }, flags: {} }).config,
    );
    expect(pod).toMatchObject({
      nodeId: own?.nodeId,
      cluster: own?.cluster,
      backup: { ...own?.backup, restoreIfEmpty: true },
    });
    expect(container).toMatchObject({
      image: CONTAINER.image,
      volumeMounts: CONTAINER.volumeMounts,
    });
  });

  it("kubernetes.yaml with TLS points nornicctl at HTTPS", () => {
    const { spec } = parseAllDocuments(read("kubernetes.yaml").replaceAll("#tls ", ""))
      .at(-1)!
      .toJS();
    const env = { ...IMAGE, ...kubernetesNodes(spec.template.spec.containers[0])[0] };
    const { config, warnings } = loadSettings({ env, flags: {} });
    expect([config.clientTls.enabled, warnings.length]).toEqual([true, 1]);
    expect(env.NORNICDB_ENDPOINT).toBe(`https://${formatHostPort(config.http.advertise!)}`);
  });

  it("kubernetes.yaml limits memory to what it requests", () => {
    const { requests, limits } = CONTAINER.resources;
    expect(limits?.memory).toBe(requests.memory);
  });

  it("nornicd.yaml is valid and uses the directory that the unit may write to", () => {
    const file = path.join(FILES, "nornicd.yaml");
    const { config } = loadSettings({ env: {}, flags: {}, file });
    expect(config.dataDir).toBe("/var/lib/nornic");
    expect(read("nornicd.service")).toContain("\nStateDirectory=nornic\n");
  });
});
