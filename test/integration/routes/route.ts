import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICD, type Nornicd, spawnNode } from "../../harness/nornicd.ts";
import { untilWritable } from "../../harness/readiness.ts";
import { ALL_PROTOCOLS, basic } from "../../harness/users.ts";
import { run } from "../../support/nornicctl.ts";

export const ROOT_USER = ["root", "password-of-root"] as const;
export const AS_ROOT = basic(...ROOT_USER);

/** A way to reach a cluster. */
export interface Route {
  /** Where the test sends its requests: a node or a proxy. */
  readonly url: string;
  /** Another member, reached directly. Behind a proxy it is any member. */
  readonly other: Nornicd;
  readonly hasTables: boolean;
}

/** Returns the route of the running test. */
export type CurrentRoute = () => Route;

/** @param members - the nodes of the cluster, pair or region under test */
export async function startCluster(
  topology: Topology,
  members: readonly string[],
  others: readonly string[] = [],
): Promise<LocalCluster> {
  const ids = [...members, ...others];
  const directory = mkdtempSync(path.join(tmpdir(), "routes-"));
  const imports = path.join(directory, "import");
  mkdirSync(imports);
  writeFileSync(path.join(imports, "cities.csv"), "name\nOslo\nBern\nLima\n");
  const cluster = new LocalCluster({
    topology,
    addresses: await loopbackAddresses(ids),
    directory,
    environment: () => ({
      ...ALL_PROTOCOLS,
      NORNICDB_AUTH: ROOT_USER.join(":"),
      NORNICDB_IMPORT_DIR: imports,
      // The long timeout keeps a loaded machine from changing the leader.
      ...(topology.mode !== "ha_standby" && { NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "4s" }),
    }),
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  await Promise.all(ids.map((id) => cluster.launch(id)));
  for (const id of ids) {
    const url = `${cluster.node(id).url}/nodes/ready-${id}`;
    await untilWritable(cluster, id);
    const { status, text } = await httpRequest(url, "PUT", {}, AS_ROOT);
    expect(status, text).toBeLessThan(300);
  }
  return cluster;
}

let names = 0;
/** A name for a label, table, user or key that no other test uses. */
export const unique = (prefix: string): string => `${prefix}_${++names}`;

/** Clients of one address, signed in as the administrator. */
export function clientsOf({ url }: { readonly url: string }) {
  const http = (method: string, route: string, body?: unknown, headers = {}) =>
    httpRequest(url + route, method, body, { ...AS_ROOT, ...headers });
  const query = (statement: string, headers = {}) =>
    http("POST", "/query?consistency=LEADER", { statement }, headers);
  return {
    http,
    query,
    /** @throws Error if the statement fails */
    rows: async (statement: string): Promise<unknown[][]> => {
      const { status, body, text } = await query(statement);
      if (status !== 200) throw new Error(text);
      return body.rows;
    },
    /** @throws Error if nornicctl fails */
    ctl: async (args: readonly string[], input = ""): Promise<string> => {
      const env = { NORNICDB_ENDPOINT: url, NORNICDB_TOKEN: ROOT_USER.join(":") };
      const { exit, out, err } = await run(args, env, input);
      if (exit !== 0) throw new Error(`nornicctl ${args.join(" ")}: ${err}${out}`);
      return out;
    },
  };
}

export const TX = "/db/neo4j/query/v2/tx";

/** Leaves a transaction open on `route.other`. @returns its id in listings, and its HTTP path */
export async function openElsewhere({ other }: Route, statement: string) {
  const { http } = clientsOf(other);
  const { body } = await http("POST", TX, { statement });
  const { transactions } = (await http("GET", "/admin/transactions")).body;
  const { id } = transactions.find((one: { statement: string }) => one.statement === statement);
  return { id: id as string, path: `${TX}/${body.transaction.id}` };
}
