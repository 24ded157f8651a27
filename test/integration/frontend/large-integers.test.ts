import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { send, startServingNode } from "../../harness/access.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";

const API = "/db/neo4j/query/v2";
const TYPED = "application/vnd.neo4j.query";
const ACCEPTED = [
  "-9223372036854775808",
  "9223372036854774784",
  "4611686018427387904",
  "18446744073709551616",
  "9007199254740994",
  "1745000000123000000",
  "123456789012345680000",
];

it("every HTTP route and nornicctl return large integers with the digits sent", async () => {
  const node = await startServingNode();
  const list = `[${ACCEPTED.join(",")}]`;
  // With a key that begins with $, the response takes another path.
  const properties = `{"v":${list},"s":" 9223372036854776000,\\"","$ref":1}`;
  const text = async (method: string, path: string, body?: string, headers = {}) =>
    (await send(method, node.url + path, body, headers)).text;
  await text("PUT", "/nodes/a", `{"properties":${properties}}`);
  const edge = `{"op":"put_edge","id":"e","from":"a","to":"a","type":"T","properties":{"v":${list}}}`;
  await text("POST", "/commands", `{"commands":[${edge}]}`);
  for (const path of ["/nodes/a", "/nodes", "/edges/e", "/nodes/a/edges", "/nodes/a?types=exact"])
    expect(await text("GET", path), path).toContain(list);
  expect(await text("GET", "/nodes/a")).toContain('" 9223372036854776000,\\""');
  for (const accept of ["*/*", "text/event-stream"])
    expect(await text("GET", "/changes?follow=false", undefined, { accept })).toContain(list);
  const statement = "MATCH (n) RETURN n.v";
  const bodies = [
    `{"statement":"${statement}"}`,
    `{"statement":"RETURN $v","parameters":{"v":${list}}}`,
  ];
  for (const body of bodies) {
    for (const path of ["/query", API, `${API}/tx`])
      expect(await text("POST", path, body), path).toContain(list);
    expect(await text("POST", "/query", body, { accept: "application/x-ndjson" })).toContain(list);
    const typed = await text("POST", API, body, { accept: TYPED });
    expect(typed.match(/-?\d{16,}/g)).toEqual(ACCEPTED);
  }
  const args = [NORNICCTL, "cypher", statement, "--format", "json", "--endpoint", node.url];
  expect((await promisify(execFile)(process.execPath, args)).stdout).toContain(list);
});

it("an integer literal is read back unchanged or rejected", async () => {
  const node = await startServingNode();
  const literals = new Set<string>();
  let state = 1n;
  for (let bits = 53n; bits <= 72n; bits += 1n) {
    state = (state * 6364136223846793005n + 1442695040888963407n) % 2n ** 72n;
    for (const value of [2n ** bits, 1n - 2n ** bits, state % 2n ** bits]) {
      const double = Number(value);
      for (const form of [value, BigInt(double)]) literals.add(String(form));
    }
  }
  for (const literal of literals) {
    const put = await send("PUT", `${node.url}/nodes/a`, `{"properties":{"v":${literal}}}`);
    if (put.status === 400) expect(put.text).toContain(`${literal} would be rounded`);
    else expect((await send("GET", `${node.url}/nodes/a`)).text).toContain(`"v":${literal}}`);
  }
});

it("a double that JavaScript writes is read back as the same double", async () => {
  const node = await startServingNode();
  const v = [2 ** 60, 2 ** 63, -(2 ** 63), 2 ** 64, 1.2345678901234568e18, 1e20, 1e21];
  await send("PUT", `${node.url}/nodes/a`, JSON.stringify({ properties: { v } }));
  expect(JSON.parse((await send("GET", `${node.url}/nodes/a`)).text).properties).toEqual({ v });
});

it("a condition on a large integer does not match its neighbour", async () => {
  const node = await startServingNode();
  await send("PUT", `${node.url}/nodes/even`, '{"properties":{"v":9007199254740992}}');
  const odd = '{"properties":{"v":{"$int":"9007199254740993"}}}';
  await send("PUT", `${node.url}/nodes/odd?types=exact`, odd);
  const found = async (value: string) =>
    JSON.parse((await send("GET", `${node.url}/nodes?where.v=${value}`)).text).items;
  expect(await found("9007199254740993")).toMatchObject([{ id: "odd" }]);
  expect(await found("9007199254740992")).toMatchObject([{ id: "even" }]);
});
