import { createServer, type ServerResponse } from "node:http";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { type NodeId, parseNodeId, toTerm } from "../../../pkg/base/index.ts";
import { type EtcdLogin, openArbiter } from "../../../pkg/replication/arbiter/index.ts";
import type { Arbiter, Transport } from "../../../pkg/replication/ports/index.ts";
import type { TlsOptions } from "../../../pkg/runtime/index.ts";
import { nodeHttpClient, systemTimers } from "../../../pkg/runtime/node/index.ts";
import { type ArbiterUnderTest, arbiterContract } from "../../contract/arbiter-contract.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { EtcdProcess } from "../../harness/peers/etcd-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { realTime } from "../../harness/real-time.ts";

const TTL_MS = 1_000;
const A = parseNodeId("a") as NodeId;

const noTransport: Transport = {
  listen: () => Promise.reject(new Error("etcd is not asked over our transport")),
  connect: () => {
    throw new Error("etcd is not asked over our transport");
  },
  close: async () => {},
};

const open: Arbiter[] = [];

interface Access {
  readonly login?: EtcdLogin | undefined;
  readonly tls?: TlsOptions | undefined;
}

function etcdArbiter(
  clusterId: string,
  addresses: readonly string[],
  access: Access = {},
  http = nodeHttpClient(),
): Arbiter {
  const settings = { kind: "etcd" as const, clusterId, addresses, leaseTtlMs: 6_000, ...access };
  const arbiter = openArbiter(settings, {
    transport: noTransport,
    http,
    timers: systemTimers,
  });
  open.push(arbiter);
  return arbiter;
}

const ask = { candidate: A, epoch: toTerm(0), inSync: [A], ttlMs: TTL_MS };

afterAll(() => Promise.all(open.map((arbiter) => arbiter.close())));

describe("arbiter contract: etcd", requires("etcd"), () => {
  let etcd: EtcdProcess;
  let worlds = 0;
  beforeAll(async () => {
    etcd = await EtcdProcess.start();
  });
  afterAll(() => etcd?.close());

  /** All cases share one etcd; each uses its own cluster names. */
  async function createFixture(): Promise<ArbiterUnderTest> {
    worlds += 1;
    const prefix = `w${worlds}`;
    const clients = new Map<string, Arbiter>();
    await etcd.startAll();
    return {
      ...realTime,
      ttlMs: TTL_MS,
      client(node, cluster = "c") {
        const key = `${cluster}/${node}`;
        const made = clients.get(key) ?? etcdArbiter(`${prefix}-${cluster}`, etcd.addresses);
        clients.set(key, made);
        return made;
      },
      kill: () => etcd.killAll(),
      start: () => etcd.startAll(),
      close: async () => {
        for (const client of clients.values()) await client.close();
      },
    };
  }

  it.each(arbiterContract(createFixture).map((one) => [one.title, one] as const))(
    "%s",
    (_title, one) => one.run(),
  );
});

describe("three members of etcd", requires("etcd"), () => {
  it("tolerates any one dead or frozen member", async () => {
    const etcd = await EtcdProcess.start(3);
    try {
      const arbiter = etcdArbiter("three", etcd.addresses);
      await realTime.until(async () => (await arbiter.acquire(ask).catch(() => null))?.ok === true);
      const { epoch } = await arbiter.read();
      const changes: number[] = [];
      arbiter.watch((record) => changes.push(record.epoch));
      const holds = async () => {
        const renewed = arbiter.renew({ holder: A, epoch, ttlMs: TTL_MS }).catch(() => null);
        return (await renewed)?.ok === true;
      };
      for (const member of [0, 1, 2]) {
        await etcd.killMember(member);
        await realTime.until(holds);
        etcd.startMember(member);
        await realTime.until(holds);
        etcd.signalMember(member, "SIGSTOP");
        await realTime.until(holds);
        etcd.signalMember(member, "SIGCONT");
        await realTime.until(holds);
      }
      await etcd.killMember(0);
      await etcd.killMember(1);
      await expect(arbiter.read()).rejects.toMatchObject({ code: "UNREACHABLE" });
      await etcd.startAll();
      await realTime.until(async () => (await arbiter.acquire(ask).catch(() => null))?.ok === true);
      await realTime.until(async () => (changes.at(-1) ?? 0) > epoch);
    } finally {
      await etcd.close();
    }
  });
});

describe("etcd with authentication", requires("etcd"), () => {
  async function countingLogins() {
    const etcd = await EtcdProcess.start();
    onTestFinished(() => etcd.close());
    await enableLogin(etcd.addresses[0] as string);
    const http = nodeHttpClient();
    const { calls } = vi.spyOn(http, "send").mock;
    const watches = vi.spyOn(http, "follow").mock.calls;
    const login = { user: "pairs", password: "secret" };
    const arbiter = etcdArbiter("counted", etcd.addresses, { login }, http);
    const logins = () => calls.filter(([{ url }]) => url.endsWith("/authenticate")).length;
    return { etcd, arbiter, logins, watches };
  }

  it("shares one slow login among calls that time out, and then uses its token", async () => {
    const { etcd, arbiter, logins } = await countingLogins();
    etcd.signalMember(0, "SIGSTOP");
    const reads = await Promise.allSettled([arbiter.read(), arbiter.read()]);
    etcd.signalMember(0, "SIGCONT");
    expect(reads.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
    await expect.poll(() => arbiter.read()).toMatchObject({ holder: null });
    expect(logins()).toBe(1);
  });

  it("keeps its token when a change ends a watch", async () => {
    const { arbiter, logins, watches } = await countingLogins();
    onTestFinished(arbiter.watch(() => {}));
    await expect.poll(() => watches.length).toBe(1);
    expect((await arbiter.acquire(ask)).ok).toBe(true);
    await expect.poll(() => watches.length).toBeGreaterThan(1);
    expect(logins()).toBe(1);
  });

  it("requests a token, and a new one after a restart; a wrong password is refused", async () => {
    const etcd = await EtcdProcess.start();
    try {
      await enableLogin(etcd.addresses[0] as string);
      const login = { user: "pairs", password: "secret" };
      const arbiter = etcdArbiter("guarded", etcd.addresses, { login });
      expect((await arbiter.acquire(ask)).ok).toBe(true);
      const seen: number[] = [];
      arbiter.watch((record) => seen.push(record.epoch));
      await etcd.killAll();
      await etcd.startAll();
      await realTime.until(async () => (await arbiter.acquire(ask).catch(() => null))?.ok === true);
      const { epoch } = await arbiter.read();
      await realTime.until(async () => seen.includes(epoch));
      for (const wrong of [undefined, { ...login, password: "guess" }]) {
        const refused = etcdArbiter("guarded", etcd.addresses, { login: wrong }).acquire(ask);
        await expect(refused).rejects.toMatchObject({ name: "ArbiterError", code: "REFUSED" });
      }
    } finally {
      await etcd.close();
    }
  });
});

describe("etcd over https", requires("etcd"), () => {
  it("AR-33 authenticates both sides with one CA, and rejects a certificate from another CA", async () => {
    const authority = await makeAuthority("authority of etcd and nodes");
    const etcd = await EtcdProcess.start(1, await issueCertificate(authority, "etcd"));
    try {
      const tls = await issueCertificate(authority, "a");
      const arbiter = etcdArbiter("secure", etcd.addresses, { tls });
      expect((await arbiter.acquire(ask)).ok).toBe(true);
      const seen: number[] = [];
      arbiter.watch((record) => seen.push(record.epoch));
      await realTime.until(async () => seen.length > 0);
      expect((await arbiter.acquire(ask)).ok).toBe(true);
      await realTime.until(async () => seen.includes(2));
      const foreign = await issueCertificate(await makeAuthority("another"), "a");
      for (const wrong of [foreign, { ...foreign, authority: tls.authority }, undefined]) {
        const refused = etcdArbiter("secure", etcd.addresses, { tls: wrong }).read();
        await expect(refused).rejects.toMatchObject({ code: "UNREACHABLE" });
      }
    } finally {
      await etcd.close();
    }
  });
});

describe("etcd over https with authentication", requires("etcd"), () => {
  it("explains why a certificate with a CommonName fails, and accepts one without", async () => {
    const authority = await makeAuthority("authority of etcd and nodes");
    const etcd = await EtcdProcess.start(1, await issueCertificate(authority, "etcd"));
    try {
      const login = { user: "pairs", password: "secret" };
      const named = await issueCertificate(authority, "a");
      const early = etcdArbiter("both", etcd.addresses, { login, tls: named });
      await expect(early.read()).rejects.toMatchObject({
        code: "REFUSED",
        message: expect.stringContaining("remove NORNICDB_CLUSTER_HA_ARBITER_AUTH"),
      });
      await enableLogin(etcd.addresses[0] as string, named);
      await expect(early.read()).rejects.toMatchObject({
        code: "REFUSED",
        message: expect.stringMatching(/CommonName of client.*subjectAltName only/),
      });
      const tls = await issueCertificate(authority, "a", undefined, "none");
      const arbiter = etcdArbiter("both", etcd.addresses, { login, tls });
      expect((await arbiter.acquire(ask)).ok).toBe(true);
    } finally {
      await etcd.close();
    }
  });
});

describe("etcd with signed tokens", requires("etcd"), () => {
  it("requests a new token after any change to the users", async () => {
    const etcd = await EtcdProcess.start(1, undefined, "jwt");
    try {
      const address = etcd.addresses[0] as string;
      await enableLogin(address);
      const arbiter = etcdArbiter("signed", etcd.addresses, {
        login: { user: "pairs", password: "secret" },
      });
      expect((await arbiter.acquire(ask)).ok).toBe(true);
      const root = { name: "root", password: "another" };
      const { token } = await post(address, "auth/authenticate", root);
      await post(address, "auth/user/add", { name: "somebody", password: "x" }, String(token));
      expect((await arbiter.acquire(ask)).ok).toBe(true);
    } finally {
      await etcd.close();
    }
  });
});

/**
 * Creates a user with access only to the keys below `/nornicdb/`, as docs/operations/standby.md
 * describes.
 */
async function enableLogin(address: string, tls?: TlsOptions): Promise<void> {
  const perm = { permType: "READWRITE", key: "L25vcm5pY2RiLw==", range_end: "L25vcm5pY2RiMA==" };
  for (const [path, body] of [
    ["auth/user/add", { name: "root", password: "another" }],
    ["auth/role/add", { name: "root" }],
    ["auth/user/grant", { user: "root", role: "root" }],
    ["auth/user/add", { name: "pairs", password: "secret" }],
    ["auth/role/add", { name: "pairs" }],
    ["auth/role/grant", { name: "pairs", perm }],
    ["auth/user/grant", { user: "pairs", role: "pairs" }],
    ["auth/enable", {}],
  ] as const) {
    await post(address, path, body, undefined, tls);
  }
}

async function post(
  address: string,
  path: string,
  body: object,
  token?: string,
  tls?: TlsOptions,
): Promise<{ readonly [name: string]: unknown }> {
  const http = nodeHttpClient();
  const answer = await http.send({
    method: "POST",
    url: `${tls === undefined ? "http" : "https"}://${address}/v3/${path}`,
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(body),
    tls,
    timeoutMs: 10_000,
    responseBytesMax: 100_000,
  });
  http.close();
  expect(answer.status, `${path}: ${answer.text}`).toBe(200);
  return JSON.parse(answer.text);
}

describe("a server that is not etcd", () => {
  it.each([
    ["no JSON", 200, "<html>hello</html>", "INVALID"],
    ["JSON of something else", 200, '{"ok":true}', "INVALID"],
    ["a page that is not there", 404, "not found", "UNREACHABLE"],
    ["a record that is damaged", 200, answerWith('{"epoch":-1}'), "INVALID"],
    ["an answer without end", 200, "x".repeat(2_000_000), "UNREACHABLE"],
  ])("AR-32 %s is an error, never a lease", async (_what, status, text, code) => {
    const server = createServer((_request, response) => response.writeHead(status).end(text));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    try {
      const { port } = server.address() as AddressInfo;
      const arbiter = etcdArbiter("c", [`127.0.0.1:${port}`]);
      await expect(arbiter.read()).rejects.toMatchObject({ name: "ArbiterError", code });
      await expect(arbiter.acquire(ask)).rejects.toMatchObject({ name: "ArbiterError", code });
    } finally {
      server.closeAllConnections();
      server.close();
    }
  });
});

const STREAMED = '{"error":{"code":8,"message":"etcdserver: too many requests"}}';
const BUSY = '{"error":"x","message":"etcdserver: too many requests","code":8}';
const FULL = '{"code":8,"message":"etcdserver: mvcc: database space exceeded","details":[]}';

describe("version-specific responses of etcd members", () => {
  it.each([
    ["that is behind (3.4, 3.5)", 429, BUSY, true],
    ["that is behind, in a stream (3.6)", 200, STREAMED, true],
    ["that has no gateway", 404, "404 page not found\n", true],
    ["without space (3.6)", 429, FULL, false],
  ])("a member %s: %i %s", async (_what, status, text, goesOn) => {
    const good = answerWith(GOOD);
    const servers = await Promise.all([
      serve((response) => response.writeHead(status).end(text)),
      serve((response) => response.writeHead(200).end(good)),
    ]);
    try {
      const arbiter = etcdArbiter(
        "c",
        servers.map(({ address }) => address),
      );
      const seen = await arbiter.read().catch((error: Error) => error.message);
      if (goesOn) expect(seen).toMatchObject({ epoch: 7, holder: "a" });
      else expect(seen).toContain("database space exceeded");
    } finally {
      for (const server of servers) server.close();
    }
  });

  it.each([
    ["the gateway is off", "404 page not found", 404, "enable-grpc-gateway: true"],
    ["a reason in plain text", "go away\u001b[31m\nnow", 400, "HTTP 400 go away [31m now"],
  ])("%s: reports the cause", async (_what, text, status, said) => {
    const server = await serve((response) => response.writeHead(status).end(text));
    try {
      await expect(etcdArbiter("c", [server.address]).read()).rejects.toThrow(said);
    } finally {
      server.close();
    }
  });

  it("names the setting when an address serves only gRPC", async () => {
    const server = createTcpServer((socket) => {
      socket.on("error", () => {});
      socket.write(Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    try {
      const reading = etcdArbiter("c", [`127.0.0.1:${port}`]).read();
      await expect(reading).rejects.toThrow(
        "NORNICDB_CLUSTER_HA_ARBITER_ADDR must name etcd's HTTP",
      );
    } finally {
      server.close();
    }
  });
});

const GOOD = '{"epoch":7,"holder":"a","in_sync":["a"],"ttl_ms":3000,"released":false}';

async function serve(answer: (response: ServerResponse) => void) {
  const server = createServer((_request, response) => answer(response));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => {
      server.closeAllConnections();
      server.close();
    },
  };
}

function answerWith(record: string): string {
  const kv = { mod_revision: "3", value: Buffer.from(record).toString("base64") };
  const responses = [{ response_range: { kvs: [kv] } }, { response_range: {} }];
  return JSON.stringify({ header: { revision: "3" }, succeeded: true, responses });
}
