import neo4j from "neo4j-driver";
import pg from "pg";
import { onTestFinished } from "vitest";
import { httpRequest } from "./http-request.ts";
import type { Nornicd } from "./nornicd.ts";

type Served = Pick<Nornicd, "url">;

export const ALL_PROTOCOLS = {
  NORNICDB_BOLT_ENABLED: "true",
  NORNICDB_BOLT_ADDR: "127.0.0.1:0",
  NORNICDB_SQL_ENABLED: "true",
  NORNICDB_SQL_ADDR: "127.0.0.1:0",
};

export const basic = (user: string, password: string) => ({
  authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`,
});

const listenerOf = async ({ url }: Served, field: "bolt_direct" | "sql") =>
  new URL((await httpRequest(url)).body[field]);

/** A Neo4j driver that is closed when the test ends. */
export async function boltDriver(node: Served, user: string, password: string) {
  const { host } = await listenerOf(node, "bolt_direct");
  const options = { disableLosslessIntegers: true, maxTransactionRetryTime: 0 };
  const driver = neo4j.driver(`bolt://${host}`, neo4j.auth.basic(user, password), options);
  onTestFinished(() => driver.close());
  return driver;
}

/** A SQL connection that is closed when the test ends, and the error that ends it earlier. */
export async function sqlClient(node: Served, user: string, password: string) {
  const { hostname: host, port } = await listenerOf(node, "sql");
  const client = new pg.Client({ host, port: Number(port), user, password });
  const error = new Promise((resolve) => client.on("error", resolve));
  await client.connect();
  onTestFinished(() => client.end());
  return { client, error };
}

export const ACCEPTED = { http: 200, bolt: "ok", sql: "ok" };
export const REJECTED = { http: 401, bolt: "Neo.ClientError.Security.Unauthorized", sql: "28P01" };

/** Signs in and reads, once over each protocol, without any retry. */
export async function signIn(node: Served, user: string, password: string) {
  const outcome = (work: Promise<unknown>) =>
    work.then(
      () => "ok",
      ({ code }) => code,
    );
  const query = { statement: "RETURN 1" };
  const [{ status: http }, bolt, sql] = await Promise.all([
    httpRequest(`${node.url}/query?consistency=ONE`, "POST", query, basic(user, password)),
    outcome(boltDriver(node, user, password).then((one) => one.session().run("RETURN 1"))),
    outcome(sqlClient(node, user, password).then(({ client }) => client.query("SELECT 1"))),
  ]);
  return { http, bolt, sql };
}
