import { expect } from "vitest";
import { httpRequest } from "../http-request.ts";
import { until } from "../until.ts";

/** Sends every command that 0.1.0 supports, a replayed request, and two writes that are refused. */
export async function writeEveryKind(url: string, round: number): Promise<void> {
  const [a, b, c] = ["a", "b", "c"].map((name) => `${name}${round}`);
  const deep = { text: "ü\n", list: [1, 2.5, null, { x: [true] }], n: -0.000001 };
  const commands = [
    { op: "put_node", id: a, labels: ["L", "M"], properties: deep },
    { op: "put_node", id: b, labels: ["L"], properties: { n: round, gone: 1 } },
    { op: "put_node", id: c, labels: [], properties: {} },
    { op: "put_edge", id: `e${round}`, from: a, to: b, type: "T", properties: { w: 1 } },
    { op: "patch_node", id: b, properties: { gone: null, more: [round] } },
    { op: "increment_node", id: b, property: "n", by: 3 },
    { op: "delete_node", id: c },
  ];
  const key = { "idempotency-key": `round-${round}` };
  const send = () => httpRequest(`${url}/commands?timeout=20s`, "POST", { commands }, key);
  expect(await send()).toMatchObject({ status: 200 });
  expect((await send()).body.receipt.replayed).toBe(true);
  const edge = { op: "put_edge", id: "no", from: a, to: "nobody", type: "T" };
  expect((await httpRequest(`${url}/commands`, "POST", { commands: [edge] })).status).toBe(409);
  expect((await httpRequest(`${url}/nodes/${a}`, "DELETE")).status).toBe(409);
}

async function content(url: string): Promise<unknown> {
  const { body } = await httpRequest(`${url}/nodes?limit=1000&consistency=ONE`);
  const edges = await httpRequest(`${url}/nodes/a1/edges?consistency=ONE`);
  return [body.items, edges.body.items];
}

/** Waits until all nodes return the same graph and `verifier` finds their digests equal. */
export async function replicasConverge(urls: readonly string[], verifier: string): Promise<void> {
  await until("all nodes return the same graph", async () => {
    const shown = await Promise.all(urls.map(content));
    return new Set(shown.map((one) => JSON.stringify(one))).size === 1;
  });
  await until("the replicas have equal digests", async () => {
    return (await httpRequest(`${verifier}/admin/verify`, "POST")).body.equal;
  });
}
