/** The densest inputs that the limits of each listener allow. */

import { gzipSync } from "node:zlib";
import {
  binary,
  bolt,
  exchange,
  fill,
  http,
  httpHead,
  httpInBytes,
  packList,
  packString,
  postgres,
  type Target,
  webSocket,
} from "../../support/dense-input.ts";
import { messageOf, requests } from "../../support/sql/bare-connection.ts";

export type Listener = "http" | "admin" | "bolt" | "sql" | "hrana" | "peer";

export interface DenseCase {
  readonly listener: Listener;
  readonly title: string;
  /** The largest size that is sent. */
  readonly bytes: number;
  /** Matches a result, as opposed to a refusal. */
  readonly served: RegExp;
  send(target: Target, bytes: number): Promise<string>;
}

type Texts = Readonly<Record<string, (bytes: number) => string>>;

const MB = 1_000_000;
const CLIENTS = 40;
const SMALL = 60_000;
/** Returns the distinct responses, of which a result sorts before an HTTP error. */
const many = async (send: () => Promise<string>): Promise<string> =>
  [...new Set(await Promise.all(Array.from({ length: CLIENTS }, send)))].sort().join("\n");
const numbered = (bytes: number, item: (at: number) => string): string =>
  Array.from({ length: bytes / (item(bytes).length + 1) }, (_, at) => item(at)).join();

const cases = (
  listener: Listener,
  bytes: number,
  served: RegExp,
  senders: Readonly<Record<string, DenseCase["send"]>>,
): DenseCase[] =>
  Object.entries(senders).map(([title, send]) => ({ listener, title, bytes, served, send }));

const each = (
  texts: Texts,
  place: string,
  send: (target: Target, text: string) => Promise<string>,
) =>
  Object.fromEntries(
    Object.entries(texts).map(([title, text]) => [
      `${title} ${place}`,
      (to: Target, n: number) => send(to, text(n)),
    ]),
  );

const objects = (n: number): string => `[${fill("{},", n)}{}]`;
const JSON_VALUES: Texts = {
  objects,
  numbers: (n) => `[${fill("1,", n)}1]`,
  "nested lists": (n) => `[${fill("[[[[[[[[]]]]]]]],", n)}1]`,
  keys: (n) => `[${numbered(n, (at) => `{"k${at.toString(36)}":1}`)}]`,
};

const CYPHER: Texts = {
  "a list": (n) => `RETURN size([${fill("1,", n)}1])`,
  maps: (n) => `RETURN size([${fill("{},", n)}1])`,
  "a string": (n) => `RETURN size('${fill("x", n)}')`,
  escapes: (n) => `RETURN size('${fill("\\n", n * 0.6)}')`,
  "a stored list": (n) => `CREATE ({v: [${fill("1,", n)}1]})`,
};

const SQL: Texts = {
  "a list": (n) => `SELECT 1 IN (${fill("1,", n)}1)`,
  expressions: (n) => `SELECT 1 IN (${fill("1+1,", n)}1)`,
  "a string": (n) => `SELECT length('${fill("x", n)}')`,
  quotes: (n) => `SELECT length('${fill("''", n)}')`,
  semicolons: (n) => `SELECT 1${fill(";", n)}`,
  rows: (n) => `INSERT INTO t (v) VALUES ${fill("(1),", n)}(1)`,
  "computed rows": (n) => `INSERT INTO t (v) VALUES ${fill("(1+1),", n)}(1)`,
  // Deletes one row, so that its memory does not depend on how many the cases above inserted.
  "a deleted list": (n) =>
    `DELETE FROM t WHERE id = (SELECT id FROM t WHERE v = 1 LIMIT 1) AND v IN (${fill("1,", n)}1)`,
};

/** What every HTTP listener answers without credentials. */
const anyHttp = (listener: Listener): DenseCase[] => [
  ...cases(listener, 16 * MB, /^(20[04]|40[45]) /, {
    ...Object.fromEntries(
      [
        "POST /nothing",
        "PUT /livez",
        "PATCH /",
        "DELETE /metrics",
        "OPTIONS /livez",
        "GET /livez",
        "PROPFIND /",
      ].map((route) => [
        `objects to ${route}`,
        (to: Target, n: number) => http(to, route, objects(n)),
      ]),
    ),
    "another media type to no route": (to, n) =>
      http(to, "POST /nothing", objects(n), { "content-type": "application/a+json" }),
    "compressed objects to no route": (to, n) =>
      http(to, "POST /nothing", gzipSync(objects(n)), { "content-encoding": "gzip" }),
  }),
  ...cases(listener, SMALL, /^HTTP.1.1 404/, {
    "a body that never arrives": (to) =>
      exchange(
        to,
        [
          httpHead(to, "POST /nothing", {
            "content-type": "application/json",
            "content-length": MB,
          }),
        ],
        /\}$/,
      ),
  }),
  ...cases(listener, SMALL, /closed$/, {
    "pipelined requests": (to, n) =>
      many(() =>
        exchange(to, [
          fill(httpHead(to, "GET /readyz"), n),
          httpHead(to, "GET /", { connection: "close" }),
        ]),
      ),
  }),
];

const admin = (command: string): DenseCase[] => [
  ...anyHttp("admin"),
  ...cases("admin", 16 * MB, /must be a JSON object|has no transaction/, {
    ...each(JSON_VALUES, "in a command", (to, json) => http(to, command, json)),
    "compressed objects in a command": (to, n) =>
      http(to, command, gzipSync(objects(n)), { "content-encoding": "gzip" }),
  }),
];

const PEER = cases("peer", 16 * MB, /closed$/, {
  "a large frame": (to, n) => exchange(to, [binary(packString(objects(n)).slice(1))]),
  "frames of objects": (to, n) =>
    exchange(to, [binary(fill(packString(objects(16_000)).slice(1), n))]),
  "frames of one byte": (to, n) => exchange(to, [binary(fill("\0\0\0\x011", n))]),
});

const withParameter = (json: string): string =>
  `{"statement":"RETURN size($v)","parameters":{"v":${json}}}`;
const PACKSTREAM: Texts = {
  maps: (n) => packList("\xa0", n),
  lists: (n) => packList("\x90", n),
  integers: (n) => packList("\x01", n),
  "byte arrays": (n) => packList("\xcc\0", n),
  dates: (n) => packList("\xb1D\x01", n),
};

function withArgument(to: Target, sql: string, value: string): Promise<string> {
  const bind = messageOf("B", "", "", 1, value.length, binary(`${value}\0\0`));
  return postgres(to, requests.parse(sql), bind, requests.execute(), requests.sync());
}
const copy = (to: Target, data: Buffer): Promise<string> =>
  postgres(to, requests.query("COPY t (v) FROM STDIN"), data, messageOf("c"));

export const GRAPH_CASES: readonly DenseCase[] = [
  ...anyHttp("http"),
  ...cases("http", 16 * MB, /^20\d |^HTTP.1.1 200/, {
    ...each(JSON_VALUES, "as a parameter", (to, json) =>
      http(to, "POST /query", withParameter(json)),
    ),
    ...each(JSON_VALUES, "in the Query API", (to, json) =>
      http(to, "POST /db/neo4j/query/v2", withParameter(json)),
    ),
    ...each(JSON_VALUES, "as a property", (to, json) =>
      http(to, `PUT /nodes/${json.length}`, `{"properties":{"v":${json}}}`),
    ),
    ...each(CYPHER, "in Cypher", (to, statement) =>
      http(to, "POST /query", JSON.stringify({ statement })),
    ),
    "a batch": (to, n) =>
      http(
        to,
        "POST /commands",
        `{"commands":[${numbered(n, (at) => `{"op":"put_node","id":"b${at}"}`)}]}`,
      ),
    "chunks of one byte": (to, n) => httpInBytes(to, "POST /query", withParameter("[]"), n / 12),
  }),
  ...cases("http", SMALL, /^200 /, {
    "small bodies of many clients": (to, n) =>
      many(() => http(to, "POST /query", withParameter(objects(n)))),
  }),
  ...cases("bolt", 32 * MB, /t_last/, {
    ...each(PACKSTREAM, "as a parameter", (to, value) => bolt(to, "RETURN size($v)", { value })),
    ...each(CYPHER, "in Cypher", (to, statement) => bolt(to, statement)),
    "integers as a property": (to, n) =>
      bolt(to, "CREATE ({v: $v})", { value: packList("\x01", n) }),
    "chunks of one byte": (to, n) =>
      bolt(to, "RETURN size($v)", { value: packString(fill("x", n / 16)), chunkBytes: 1 }),
  }),
  ...cases("bolt", SMALL, /t_last|before authentication has more/, {
    "maps in the HELLO of many clients": (to, n) =>
      many(() => bolt(to, "RETURN 1", { padding: packList("\xa0", n) })),
    "small messages of many clients": (to, n) =>
      many(() => bolt(to, "RETURN size($v)", { value: packList("\xa0", n) })),
  }),
  ...cases("sql", 16 * MB, /(SELECT|INSERT|DELETE|COPY) \d/, {
    ...each(SQL, "in a query", (to, sql) => postgres(to, requests.query(sql))),
    "a script": (to, n) => postgres(to, requests.query(`${fill("END;", n)}SELECT 1`)),
    "an array as a parameter": (to, n) =>
      withArgument(to, "SELECT cardinality($1::int[])", `{${fill("1,", n)}1}`),
    ...each(JSON_VALUES, "as a parameter", (to, json) =>
      withArgument(to, "SELECT $1::jsonb IS NULL", json),
    ),
    "rows of COPY": (to, n) => copy(to, messageOf("d", binary(fill("1\n", n)))),
    "empty messages of COPY": (to, n) => copy(to, binary(fill("d\0\0\0\x04", n / 2))),
  }),
  ...cases("sql", 16 * MB, /C54001/, {
    "signs in a query": (to, n) => postgres(to, requests.query(`SELECT ${fill("+", n)}1`)),
  }),
  ...admin("POST /admin/promote"),
  ...PEER,
];

const execute = (sql: string, more = ""): string =>
  `"type":"execute","stmt":{"sql":"${sql}"${more}}}`;
const batch = (steps: string): string => `"type":"batch","batch":{"steps":[${steps}]}}`;
const store = (sql: string): string => `"type":"store_sql","sql_id":1,"sql":"${sql}"}`;

/** The steps with which libSQL's clients run a batch as one transaction. */
function transaction(count: number, stmt: object): string {
  const ok = (step: number) => ({ type: "ok", step });
  const steps = [
    { stmt: { sql: "BEGIN IMMEDIATE" } },
    ...Array.from({ length: count }, (_, at) => ({ condition: ok(at), stmt })),
    { condition: ok(count), stmt: { sql: "COMMIT" } },
    { condition: { type: "not", cond: ok(count + 1) }, stmt: { sql: "ROLLBACK" } },
  ];
  return batch(JSON.stringify(steps).slice(1, -1));
}

const overHttp = (to: Target, all: readonly string[]): Promise<string> =>
  http(to, "POST /v3/pipeline", `{"requests":[${all.map((one) => `{${one}`)},{"type":"close"}]}`);
export const executeSql = (to: Target, sql: string): Promise<string> =>
  overHttp(to, [execute(sql)]);

/** At the smallest budget, a request has at most 4 MiB. */
const hrana = (name: string, send: typeof overHttp): DenseCase[] =>
  cases("hrana", 4 * MB, /affected_row_count|"type":"sequence"|is_explain/, {
    ...each(SQL, `in SQL over ${name}`, (to, sql) => send(to, [execute(sql)])),
    ...each(JSON_VALUES, `over ${name}`, (to, json) =>
      send(to, [execute("SELECT 1", `,"v":${json}`)]),
    ),
    [`a description over ${name}`]: (to, n) =>
      send(to, [`"type":"describe","sql":"${SQL.expressions?.(n)}"}`]),
    [`a script over ${name}`]: (to, n) =>
      send(to, [`"type":"sequence","sql":"${fill("BEGIN;END;", n / 4)}"}`]),
    [`steps over ${name}`]: (to, n) =>
      send(to, [batch(numbered(n, () => '{"stmt":{"sql":""}}')), execute("SELECT 1")]),
    [`a transaction over ${name}`]: (to, n) =>
      send(to, [transaction(Math.ceil(n / 100), { sql: "INSERT INTO t (v) VALUES (1)" })]),
    [`uses of stored SQL over ${name}`]: (to, n) =>
      send(to, [
        store(`DELETE FROM t WHERE 0 IN (${fill("1+1,", 4_000)}1)`),
        transaction(Math.ceil(n / 100), { sql_id: 1 }),
      ]),
    [`parameter numbers over ${name}`]: (to, n) =>
      send(to, [transaction(Math.ceil(n / 1_000), { sql: "EXPLAIN SELECT ?32766" })]),
    [`uses of an argument over ${name}`]: (to, n) =>
      send(to, [
        execute(
          `SELECT ? IN (${fill("?2,", 1_500)}1)`,
          `,"args":[{"type":"null"},{"type":"text","value":"${fill("x", n)}"}]`,
        ),
      ]),
    [`statements of many clients over ${name}`]: (to, n) =>
      many(() => send(to, [execute(`${SQL.expressions?.(n / CLIENTS)}`)])),
  });

export const SQLITE_CASES: readonly DenseCase[] = [
  ...anyHttp("hrana"),
  ...hrana("HTTP", overHttp),
  ...hrana("WebSocket", webSocket),
  ...cases("hrana", 1.3 * MB, /^HTTP.1.1 200/, {
    "chunks of one byte": (to, n) => httpInBytes(to, "POST /v3/pipeline", '{"requests":[]}', n),
  }),
  ...cases("hrana", MB, /hello has more than/, {
    "objects in the hello of many clients": (to, n) => many(() => webSocket(to, [], objects(n))),
  }),
  // The role `read` may send this command.
  ...admin("POST /admin/transactions/1/cancel"),
  ...PEER,
];
