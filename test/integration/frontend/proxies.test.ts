import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  PROXY_NAMES,
  type ProxyName,
  type RunningProxy,
  startProxy,
} from "../../harness/peers/proxies.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { ignoreUnavailable, repeatUntil, until } from "../../harness/until.ts";

const IDS = ["n1", "n2", "n3"];
const STEPS = 40;
const LONG = "A text that is long enough to be compressed. ".repeat(50);

interface Seen {
  readonly status: number;
  readonly headers: Headers;
  readonly body: {
    readonly version?: number;
    readonly properties?: { readonly step?: number };
  };
}

async function ask(method: string, url: string, body?: unknown, headers = {}): Promise<Seen> {
  const response = await fetch(url, {
    method,
    headers: { "content-type": "application/json", ...headers },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  const isJson = /json/.test(response.headers.get("content-type") ?? "") && text !== "";
  return {
    status: response.status,
    headers: response.headers,
    body: isJson ? JSON.parse(text) : {},
  };
}

describe("docs: examples/proxies in front of three nodes", requires(...PROXY_NAMES), () => {
  const folder = mkdtempSync(path.join(tmpdir(), "nornic-proxies-"));
  const proxies = new Map<ProxyName, RunningProxy>();
  let cluster: RaftCluster;
  beforeAll(async () => {
    cluster = await RaftCluster.make(folder, IDS, { NORNICDB_HTTP_TRUSTED_PROXIES: "127.0.0.1" });
    await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
    await cluster.leader();
    const nodes = IDS.map((id) => cluster.node(id).url);
    for (const name of PROXY_NAMES) proxies.set(name, await startProxy(name, folder, nodes));
  });
  afterAll(async () => {
    await Promise.all([...proxies.values()].map((proxy) => proxy.close()));
    await cluster?.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const urlOf = (name: ProxyName) => (proxies.get(name) as RunningProxy).url;

  it.each(PROXY_NAMES)(
    "%s: the ETag of a compressed response works in a conditional write",
    async (name) => {
      const node = `${urlOf(name)}/nodes/${name}-a%2Fb`;
      expect((await ask("PUT", node, { properties: { text: LONG } })).status).toBe(201);
      const read = await ask("GET", node);
      expect(read.headers.get("content-encoding")).toBe("gzip");
      expect(read.body).toMatchObject({ id: `${name}-a/b`, properties: { text: LONG } });
      const etag = read.headers.get("etag") as string;
      expect(etag).toBe(`W/"${read.body.version}"`);
      expect((await ask("GET", node, undefined, { "if-none-match": etag })).status).toBe(304);
      const patch = { properties: { text: null } };
      expect((await ask("PATCH", node, patch, { "if-match": etag })).status).toBe(200);
      expect((await ask("PATCH", node, patch, { "if-match": etag })).status).toBe(412);
    },
  );

  it.each(PROXY_NAMES)("%s: a write can be redirected to the leader with 307", async (name) => {
    for (const at of IDS.keys()) {
      const url = `${urlOf(name)}/nodes/${name}-led-${at}?redirect=true`;
      expect((await ask("PUT", url, {})).status).toBe(201);
    }
  });

  it("writes continue and change streams miss nothing when the leader dies", async () => {
    const end = new AbortController();
    const runs = PROXY_NAMES.map((name) => {
      const node = `${urlOf(name)}/nodes/${name}-steps`;
      return { writing: writeSteps(node), seen: follow(urlOf(name), `${name}-steps`, end.signal) };
    });
    await until("both have begun", async () => runs.every(({ seen }) => seen.length > 2));
    await cluster.kill(await cluster.leader(), "SIGKILL");
    await Promise.all(runs.map(({ writing }) => writing));
    const all = Array.from({ length: STEPS }, (_, at) => at + 1);
    await until("all has come", async () => runs.every(({ seen }) => seen.at(-1) === STEPS));
    end.abort();
    for (const { seen } of runs) expect(seen).toEqual(all);
  });
});

/**
 * Writes the steps in sequence, each conditional on the previous version. A proxy may send one to
 * the killed leader, so gateway errors are retried under the same idempotency key.
 */
async function writeSteps(node: string): Promise<void> {
  let guard: Record<string, string> = { "if-none-match": "*" };
  for (let step = 1; step <= STEPS; step += 1) {
    const key = { "idempotency-key": `${node.split("/").at(-1)}-${step}` };
    await repeatUntil(`step ${step} is written`, async () => {
      const response = await ask("PUT", node, { properties: { step } }, { ...guard, ...key }).catch(
        ignoreUnavailable,
      );
      if (response === undefined || [502, 503, 504].includes(response.status)) return false;
      const { status, body } = response;
      expect({ step, status, body }).toMatchObject({ status: step === 1 ? 201 : 200 });
      guard = { "if-match": `"${body.version}"` };
      return true;
    });
  }
}

/** Collects the steps from the change stream, and resumes after the last change on a disconnect. */
function follow(url: string, id: string, signal: AbortSignal): readonly number[] {
  const seen: number[] = [];
  let after = 0;
  const read = async () => {
    while (!signal.aborted) {
      try {
        const { ok, body } = await fetch(`${url}/changes?after=${after}`, { signal });
        if (!ok || body === null) continue;
        for await (const line of createInterface({ input: Readable.fromWeb(body as never) })) {
          const { index, effects } = JSON.parse(line);
          if (index === undefined) break;
          for (const { node } of effects) if (node?.id === id) seen.push(node.properties.step);
          after = index;
        }
      } catch {
        // The stream was disconnected, or the test has ended.
      }
    }
  };
  void read();
  return seen;
}
