import path from "node:path";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { formatHostPort } from "../pkg/config/index.ts";
import { loadSettings } from "../pkg/wiring/settings/load-settings.ts";
import {
  CONTAINER,
  composeNodes,
  FILES,
  IMAGE,
  kubernetesNodes,
  NAMESPACE,
  read,
  STATEFUL_SET,
  TLS_CONTAINER,
} from "../test/support/deploy-examples.ts";

describe("examples/deploy", () => {
  it.each([
    ["compose.yaml", composeNodes()],
    ["kubernetes.yaml", kubernetesNodes()],
  ])("%s starts three nodes, each an initial voter with its own address", (_, nodes) => {
    expect(nodes).toHaveLength(3);
    for (const node of nodes) {
      const { config, warnings } = loadSettings({ env: { ...IMAGE, ...node }, flags: {} });
      const { nodeId, cluster } = config;
      expect(warnings).toEqual([]);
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
    const env = { ...IMAGE, ...kubernetesNodes(TLS_CONTAINER)[0] };
    const { config, warnings } = loadSettings({ env, flags: {} });
    expect([config.clientTls.enabled, warnings]).toEqual([true, []]);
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
