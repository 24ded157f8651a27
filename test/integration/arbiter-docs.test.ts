import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import { type NodeId, parseNodeId, toTerm } from "../../pkg/base/index.ts";
import { loadConfig } from "../../pkg/config/index.ts";
import { openArbiter } from "../../pkg/replication/arbiter/index.ts";
import type { Transport } from "../../pkg/replication/ports/index.ts";
import { noMetrics, silentLogger } from "../../pkg/runtime/index.ts";
import {
  nodeHttpClient,
  nodeNetwork,
  systemClock,
  systemRandom,
  systemTimers,
} from "../../pkg/runtime/node/index.ts";
import { createTransport } from "../../pkg/transport/index.ts";
import { EtcdProcess } from "../harness/peers/etcd-process.ts";
import { requires } from "../harness/prerequisites.ts";
import { realTime } from "../harness/real-time.ts";
import type { CodeBlock } from "../harness/runbooks/markdown.ts";
import { installPrograms, Runbook } from "../harness/runbooks/runbook.ts";

const SECRET = "the secret of all pairs";
const SERVES = "nornicd --witness";

const folder = mkdtempSync(path.join(tmpdir(), "arbiter-docs-"));
const [A, B] = ["a", "b"].map((name) => parseNodeId(name) as NodeId) as [NodeId, NodeId];
/** Maps addresses and paths on the page to those of this test. */
const substitutions = new Map<string, string>();
const closing: (() => unknown)[] = [];
const pages = ["docs/operations/standby.md", "docs/reference/pair.md"].map(
  (file) =>
    new Runbook(file, {
      cwd: folder,
      sections: (title) => ["The arbiter", "Arbiters"].includes(title),
      shells: () => [{ substitutions }],
    }),
);
const settings = pages.flatMap((page) => page.of("yaml"));
const steps = (filter: (step: CodeBlock) => boolean) => pages.flatMap((page) => page.steps(filter));

const here = (script: string) =>
  [...substitutions].reduce((now, [shown, real]) => now.replaceAll(shown, real), script);

beforeAll(async () => {
  const [http, cluster] = await freePorts(2);
  substitutions.set("127.0.0.1:7474", `127.0.0.1:${http}`);
  substitutions.set("127.0.0.1:7688", `127.0.0.1:${cluster}`);
  substitutions.set("/var/lib/nornic-witness", path.join(folder, "data"));
  substitutions.set("/etc/nornic/secret", path.join(folder, "secret"));
  installPrograms(path.join(folder, "bin"));
  writeFileSync(path.join(folder, "secret"), SECRET);
  const [witness] = settings;
  writeFileSync(path.join(folder, "witness.yaml"), here((witness as CodeBlock).text));
});
afterAll(async () => {
  for (const close of closing.reverse()) await close();
  rmSync(folder, { recursive: true });
});

/** Starts the witness in the background; runs any other command to completion. */
async function follow(step: CodeBlock): Promise<void> {
  if (!step.text.startsWith(SERVES)) {
    await pages.find(({ blocks }) => blocks.includes(step))!.follow(step);
    return;
  }
  const env = { ...process.env, PATH: `${folder}/bin:${process.env.PATH}` };
  const child = spawn("bash", ["-c", `exec ${here(step.text)}`], { cwd: folder, env });
  closing.push(() => child.kill("SIGKILL"));
  await new Promise((resolve) => child.stdout.once("data", resolve));
}

const forEtcd = ({ text: script }: CodeBlock) => script.includes("2379");

/** Acquires the first lease as a pair would, with both nodes in sync. */
async function takeLease(kind: "witness" | "etcd", address: string, transport: Transport) {
  const options = { kind, clusterId: "orders", addresses: [address], leaseTtlMs: 6_000 };
  const arbiter = openArbiter(options, {
    transport,
    http: nodeHttpClient(),
    timers: systemTimers,
  });
  const ask = { candidate: A, epoch: toTerm(0), inSync: [A, B], ttlMs: 60_000 };
  await realTime.until(async () => (await arbiter.acquire(ask).catch(() => null))?.ok === true);
  await arbiter.close();
}

function transportOf(): Transport {
  return createTransport({
    nodeId: A,
    clusterId: "orders",
    listen: { host: "127.0.0.1", port: 0 },
    secret: Buffer.from(SECRET),
    network: nodeNetwork(),
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    logger: silentLogger,
    metrics: noMetrics,
  });
}

describe("the sections on arbiters", () => {
  it("every YAML example is a valid configuration", () => {
    expect(settings).toHaveLength(2);
    for (const block of settings) {
      expect(() => loadConfig({ file: { path: "n.yaml", text: block.text } })).not.toThrow();
    }
  });

  it.each(steps((step) => !forEtcd(step)))(
    "the commands at line %i print the output shown",
    requires("curl"),
    async (_line, step) => {
      if (step.text.startsWith("cat ")) {
        const transport = transportOf();
        await takeLease("witness", here("127.0.0.1:7688"), transport);
        await transport.close();
      }
      await follow(step);
    },
  );

  describe("with etcd", requires("etcd", "curl"), () => {
    beforeAll(async () => {
      const etcd = await EtcdProcess.start();
      closing.push(() => etcd.close());
      substitutions.set("127.0.0.1:2379", etcd.addresses[0] as string);
      const transport = transportOf();
      closing.push(() => transport.close());
      await takeLease("etcd", etcd.addresses[0] as string, transport);
    });

    it.each(steps(forEtcd))("the commands at line %i print the output shown", (_line, step) =>
      follow(step),
    );
  });
});
