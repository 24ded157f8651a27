import { expect, it, onTestFinished } from "vitest";
import { handshake, type ServingNode, send, startServingNode } from "../../harness/access.ts";
import { openGraph } from "../../harness/library.ts";
import { WitnessProcess } from "../../harness/peers/witness-process.ts";

type Headers = Record<string, string>;
const FIREFOX = "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0";
const ACCEPTED = [200, 200, 101, 101];
const REJECTED = [403, 403, 403, 403];

const responses = (node: ServingNode, headers: Headers) =>
  Promise.all([
    send("GET", `${node.url}/health`, undefined, headers),
    send("POST", `${node.url}/query`, '{"statement":"CREATE (:Page)"}', headers),
    handshake(`${node.url}/events`, headers),
    handshake(node.bolt, headers),
  ]);

async function expectStatuses(node: ServingNode, headers: Headers, expected: number[]) {
  const statuses = (await responses(node, headers)).map(({ status }) => status);
  expect(statuses, JSON.stringify(headers)).toEqual(expected);
}

it("without authentication, rejects foreign origins and a browser's foreign Host", async () => {
  const node = await startServingNode({ NORNICDB_HTTP_CORS_ORIGINS: "https://app.example" });
  const foreign = ["https://other.example", "null", "http://127.0.0.1.other.example", "file://"];
  for (const origin of foreign) await expectStatuses(node, { origin }, REJECTED);
  const host = "other.example:7474";
  for (const sign of [{ origin: `http://${host}` }, { referer: "/" }, { "user-agent": FIREFOX }])
    await expectStatuses(node, { host, ...sign }, REJECTED);
  for (const { text } of await responses(node, { origin: "https://other.example" }))
    expect(text).toMatch(/other\.example.*NORNICDB_HTTP_CORS_ORIGINS/);
  for (const { text } of await responses(node, { host, "user-agent": FIREFOX }))
    expect(text).toMatch(/other\.example.*NORNICDB_HTTP_ALLOWED_HOSTS/);
  // A form post needs no preflight.
  const simple = await send("POST", `${node.url}/admin/verify`, undefined, { origin: "null" });
  expect(simple.status).toBe(403);
  expect(JSON.parse((await send("GET", `${node.url}/counts`)).text).nodes).toBe(0);

  const accepted: Headers[] = [
    { origin: "http://localhost:5173" },
    { origin: "https://127.8.0.1" },
    { origin: "http://[::1]:3000", host: "[::1]:7474" },
    { origin: "https://app.example" },
    { origin: "https://app.example", host: "app.example" },
    { "user-agent": FIREFOX, host: "LOCALHOST:7474" },
    { host, "user-agent": "node", "sec-fetch-mode": "cors" },
    { host, "user-agent": "Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.4.1" },
  ];
  for (const headers of accepted) await expectStatuses(node, headers, ACCEPTED);
});

it("with allowed hosts, checks the Host of every request, also with authentication", async () => {
  const node = await startServingNode({
    NORNICDB_HTTP_ALLOWED_HOSTS: "db.example",
    NORNICDB_AUTH: "ada:secret",
  });
  const authorization = `Basic ${btoa("ada:secret")}`;
  await expectStatuses(node, { authorization, host: "other.example" }, REJECTED);
  await expectStatuses(node, { authorization }, ACCEPTED);
  const proxied = { authorization, host: "db.example:443", origin: "https://db.example" };
  await expectStatuses(node, proxied, ACCEPTED);
  const page = { authorization, origin: "https://other.example" };
  await expectStatuses(node, page, [200, 200, 403, 101]);
});

it("guards the Bolt port of an embedded graph", async () => {
  const graph = await openGraph({ bolt: "127.0.0.1:0" });
  onTestFinished(() => graph.close());
  const status = async (origin: string) => (await handshake(`${graph.boltUrl}`, { origin })).status;
  expect(await status("https://other.example")).toBe(403);
  expect(await status("http://localhost:8080")).toBe(101);
});

it("guards the HTTP port of a witness", async () => {
  const witness = await WitnessProcess.start();
  onTestFinished(() => witness.close());
  const status = async (headers: Headers) =>
    (await send("GET", `${witness.server.url}/metrics`, undefined, headers)).status;
  expect(await status({ origin: "https://other.example" })).toBe(403);
  expect(await status({ host: "other.example", "user-agent": FIREFOX })).toBe(403);
  expect(await status({ host: "other.example" })).toBe(200);
  const page = async (path: string) => (await fetch(witness.server.url + path)).text();
  expect(await page("/readyz")).toBe("ok\n");
  expect(await page("/readyz?verbose")).toContain("[+] loop ok\n");
  expect(await page("/readyz/other")).toContain("unknown health check");
});
