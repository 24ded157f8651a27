import { expect, it } from "vitest";
import { boltDriver } from "../../harness/users.ts";
import { type CurrentRoute, clientsOf, ROOT_USER, unique } from "./route.ts";
import { connect } from "./sql-features.ts";

const ROUNDS = 5;

/** Every read uses the default level, no bookmark, and another session than the write. */
export function ownWrites(route: CurrentRoute): void {
  it.each(["the same", "another"])(
    "a read over any protocol sees a write of the graph through %s node",
    async (node) => {
      const label = unique("Own");
      const { http } = clientsOf(route());
      const sql = await connect(route());
      const driver = await boltDriver(route(), ...ROOT_USER);
      const query = async (statement: string) => (await http("POST", "/query", { statement })).body;
      const bolt = async (statement: string) => {
        const session = driver.session();
        return (await session.run(statement).finally(() => session.close())).records;
      };
      const open = await driver.session().beginTransaction();
      const get = `MATCH (n:${label}) RETURN n.v`;
      const put = (to: typeof http) => (v: string) =>
        to("PUT", `/nodes/${label}`, { labels: [label], properties: { v } });
      const own = {
        rest: put(http),
        query: (v: string) => query(`MATCH (n:${label}) SET n.v = '${v}'`),
        bolt: (v: string) => bolt(`MATCH (n:${label}) SET n.v = '${v}'`),
      };
      const writers = node === "another" ? { rest: put(clientsOf(route().other).http) } : own;
      const readers = {
        rest: async () => (await http("GET", `/nodes/${label}`)).body.properties?.v,
        query: async () => (await query(get)).rows[0]?.[0],
        changes: async () => {
          const { text } = await http("GET", "/changes?follow=false");
          return [...text.matchAll(/"v":"(\w+)"/g)].at(-1)?.[1];
        },
        bolt: async () => (await bolt(get))[0]?.get(0),
        transaction: async () => (await open.run(get)).records[0]?.get(0),
        sql: async () => (await sql.rows(`SELECT v FROM "${label}"`))[0]?.[0],
      };
      const missed = new Set<string>();
      for (const [writer, write] of Object.entries(writers))
        for (const [reader, read] of Object.entries(readers))
          for (let round = 0; round < ROUNDS; round += 1) {
            const value = unique("v");
            await write(value);
            if ((await read()) !== value) missed.add(`${writer}, then ${reader}`);
          }
      await open.rollback();
      expect([...missed]).toEqual([]);
    },
  );

  it.each(["the same", "another"])("SQL sees the rows written through %s node", async (node) => {
    if (!route().hasTables) return;
    const table = unique("t");
    const writer = await connect(node === "another" ? route().other : route());
    const reader = await connect(route());
    await writer.rows(`CREATE TABLE ${table} (n int)`);
    for (let n = 0; n < ROUNDS; n += 1) {
      await writer.rows(`INSERT INTO ${table} VALUES (${n})`);
      expect(await reader.rows(`SELECT max(n) FROM ${table}`)).toEqual([[n]]);
    }
  });
}
