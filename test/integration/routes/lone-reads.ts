import { boltDriver, sqlClient } from "../../harness/users.ts";
import { clientsOf, ROOT_USER } from "./route.ts";

const CYPHER = "MATCH (n:Lone) RETURN n.v";
const SQL = 'SELECT v FROM "Lone"';
const UNAVAILABLE = /^(503|57P03|Neo\.TransientError\..*)$/;

type Node = { readonly url: string };

async function overHttp(node: Node, method: string, path: string, body?: object) {
  const { status, text } = await clientsOf(node).http(method, path, body);
  if (status !== 200) throw Object.assign(new Error(text), { code: status });
  return text;
}

export const overSql = async (node: Node, text: string) =>
  (await sqlClient(node, ...ROOT_USER)).client.query(text);

const READERS: Readonly<Record<string, (node: Node) => Promise<unknown>>> = {
  rest: (node) => overHttp(node, "GET", "/nodes/lone"),
  query: (node) => overHttp(node, "POST", "/query", { statement: CYPHER }),
  changes: (node) => overHttp(node, "GET", "/changes?follow=false"),
  export: (node) => overHttp(node, "GET", "/export"),
  bolt: async (node) =>
    (await (await boltDriver(node, ...ROOT_USER)).session().run(CYPHER)).records,
  sql: (node) => overSql(node, SQL),
  transaction: (node) => overSql(node, `BEGIN; ${SQL}; COMMIT`),
  cursor: (node) => overSql(node, `BEGIN; DECLARE c CURSOR FOR ${SQL}; FETCH ALL FROM c; COMMIT`),
  async copy(node) {
    const { client } = await sqlClient(node, ...ROOT_USER);
    let text = "";
    client.connection.on("copyData", ({ chunk }) => {
      text += chunk;
    });
    await client.query(`COPY (${SQL}) TO STDOUT`);
    return text;
  },
};

/** The value of the node `lone`, "old" or "new", in each interface, and the status of `/read-only`. */
export async function readsThrough(node: Node) {
  const values = Object.entries(READERS).map(async ([name, read]) => [
    name,
    await read(node).then(
      (result) =>
        JSON.stringify(result)
          .match(/(?<=")(old|new)\b/g)
          ?.at(-1),
      (error) => (UNAVAILABLE.test(error.code) ? "unavailable" : `${error.code} ${error}`),
    ),
  ]);
  const all = Object.fromEntries(await Promise.all(values));
  return { ...all, probe: (await clientsOf(node).http("GET", "/read-only")).status };
}

export const everywhere = (value: string, probe: number) => ({
  ...Object.fromEntries(Object.keys(READERS).map((name) => [name, value])),
  probe,
});
