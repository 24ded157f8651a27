/** The table of docs/guides/failover.md, and a program for each row, built from the manual's code. */

import { readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "../../harness/nornicd.ts";

const PAGE = "docs/guides/failover.md";
const ORMS = "docs/guides/orms.md";

/** The libSQL listener needs authentication on an address other than loopback. */
export const CREDENTIALS = "ada:a-password-for-tests";

/** The packages that the checkout lacks, or has in another version. */
export const INSTALLED_PACKAGES = [
  "@libsql/knex-libsql@0.1.0",
  "@libsql/kysely-libsql@0.4.1",
  "@libsql/sqlite3@0.3.1",
  "typeorm@0.3",
];

const read = (page: string) => readFileSync(path.join(ROOT, page), "utf8");

/** The first match in a page, or its first group. */
function printed(page: string, pattern: RegExp): string {
  const match = pattern.exec(read(page));
  if (match === null) throw new Error(`${page} does not contain ${pattern}`);
  return match[1] ?? match[0];
}

export const BOLT_RECEIVE_TIMEOUT = printed(PAGE, /NORNICDB_BOLT_RECEIVE_TIMEOUT=(\w+)/);

const block = (start: string) => printed(PAGE, new RegExp(`^${start}[^\`]+`, "m"));
const ormOptions = (name: string) => printed(ORMS, new RegExp(`^\\| ${name} \\| \`(.+?)\``, "m"));
const SQLITE3_SCHEME = printed(ORMS, /`@libsql\/sqlite3`[^.]*?`(\w+):\/\/` URL/);

const url = (scheme = "http") => `const url = "${scheme}://ADDRESS?authToken=${CREDENTIALS}";`;
const CREATE = '"CREATE (:Person {name: $name})"';
const OPEN_CLIENT = printed(ORMS, /createClient\(\{ url: "http.*?\)/).replace(/".*"/, "url");

const http = (fetch: string) => ({
  open: block("const fetchWithTimeout"),
  write: `const response = await ${fetch}("http://ADDRESS/query", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ statement: ${CREATE}, parameters: { name } }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(text);`,
});
const libsqlClient = (call = OPEN_CLIENT, scheme = "http") => ({
  open: `import { createClient } from "@libsql/client"; ${url(scheme)}
    ${block("const fetchWithTimeout")} const client = ${call};`,
  write: "await client.execute(insert);",
});
const knex = (scheme: string) => ({
  open: `${url(scheme)} const db = require("knex")({ ${ormOptions("Knex")} });`,
  write: "await db.raw(insert);",
});

/** `open` creates the handle. `write` stores `name`, in SQL with the statement `insert`. */
const PROGRAMS: Record<string, { open: string; write: string; mayRepeat?: true; blocks?: true }> = {
  "neo4j-driver with timeouts": {
    open: `import neo4j from "neo4j-driver"; ${block("const driver")}`,
    write: `await run(${CREATE}, { name });`,
  },
  "neo4j-driver with its defaults": {
    open: printed("docs/database/README.md", /^import neo4j.*?neo4j\.driver.*?;/ms),
    write: printed("docs/database/README.md", /await driver\.executeQuery.*?;/s).replace(
      '"Ada"',
      "name",
    ),
    mayRepeat: true,
  },
  fetch: http("fetch"),
  "fetch with a timeout": http("fetchWithTimeout"),
  "pg.Pool": {
    open: `import pg from "pg"; ${block("const pool")}`,
    write: "await pool.query(insert);",
  },
  "pg.Client": {
    open: `import pg from "pg"; ${block("const pool").replace("Pool", "Client")} await pool.connect();`,
    write: "await pool.query(insert);",
  },
  "@libsql/client": libsqlClient(),
  "@libsql/client, transactions": {
    ...libsqlClient(),
    write: `const tx = await client.transaction("write");
      await tx.execute(insert).then(() => tx.commit()).finally(() => tx.close());`,
  },
  "@libsql/client with a timeout": libsqlClient(printed(PAGE, /`(createClient.+?)`/)),
  "@libsql/client over ws://": libsqlClient(OPEN_CLIENT, "ws"),
  Drizzle: {
    open: `import { drizzle } from "drizzle-orm/libsql"; ${url()} const db = ${ormOptions("Drizzle")};`,
    write: "await db.run(insert);",
  },
  Kysely: {
    open: `import { Kysely } from "kysely"; import { LibsqlDialect } from "@libsql/kysely-libsql";
      ${url()} const db = new Kysely({ ${ormOptions("Kysely")} });`,
    write: 'await db.insertInto("people").values({ name }).execute();',
  },
  libsql: {
    open: `const db = new (require("libsql"))("http://ADDRESS", { authToken: "${CREDENTIALS}" });`,
    write: "db.prepare(insert).run();",
    blocks: true,
  },
  Knex: knex(SQLITE3_SCHEME),
  "Knex over ws://": knex("ws"),
  "TypeORM 0.3": {
    open: `const { DataSource } = require("typeorm"); ${url(SQLITE3_SCHEME)}
      const db = await new DataSource({ ${ormOptions("TypeORM 0.3")} }).initialize();`,
    write: "await db.query(insert);",
  },
  Sequelize: {
    open: `const { Sequelize } = require("sequelize"); ${url(SQLITE3_SCHEME)}
      const db = new Sequelize({ ${ormOptions("Sequelize")}, logging: false });`,
    write: "await db.query(insert);",
  },
};

export interface DocumentedClient {
  readonly title: string;
  readonly server: "graph" | "sqlite";
  /** The file or page with its proxy's configuration. */
  readonly proxy: string | undefined;
  readonly isRecommended: boolean;
  readonly mayRepeat: boolean;
  /** The driver is synchronous, so it needs its own process. */
  readonly blocks: boolean;
  /** The row's cells, by the heading of their column. */
  readonly expected: Readonly<Record<string, string>>;
  /** A module that opens the handle, and exports `write(name)`. */
  program(address: string): string;
}

function proxyOf(cell: string): string | undefined {
  if (cell === "any node") return undefined;
  if (cell.startsWith("`")) return `examples/proxies/${cell.slice(1, -1)}`;
  return path.join(path.dirname(PAGE), /\((.*)#/.exec(cell)[1] || path.basename(PAGE));
}

const plain = (cell: string) => cell.replace(/\]\(.*?\)|[*`[]/g, "");

const [headings, , ...rows] = printed(PAGE, /^\| client \|.*?(?=\n\n)/ms)
  .split("\n")
  .map((line) => line.slice(2, -2).split(" | "));

export const FAILURES = headings.slice(2);

export const CLIENTS = rows.map(([client, target, ...cells]): DocumentedClient => {
  const { open, write, mayRepeat = false, blocks = false } = PROGRAMS[plain(client)];
  const text = `const require = (await import("node:module")).createRequire(import.meta.url);
    ${open}
    export async function write(name) {
      const insert = "INSERT INTO people VALUES ('" + name + "')";
      ${write}
    }`;
  return {
    title: `${plain(client)} to ${plain(target)}`,
    server: target.includes("sqlite") ? "sqlite" : "graph",
    proxy: proxyOf(target),
    isRecommended: client.startsWith("**"),
    mayRepeat,
    blocks,
    expected: Object.fromEntries(FAILURES.map((failure, at) => [failure, cells[at]])),
    program: (address) => text.replace(/ADDRESS|127\.0\.0\.1:\d+/g, address),
  };
});
