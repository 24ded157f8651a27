import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { httpRequest } from "../../harness/http-request.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";

const BROWSER = {
  accept: "text/html,application/xhtml+xml,*/*;q=0.8",
  "user-agent": "Mozilla/5.0",
};
const ROLES = ["monitor", "read", "write", "admin"];
const as = (role: string) => ({ authorization: `Bearer ${role}-0123456789abcdef` });

let folder: string;
let node: Nornicd;
/** Has no authentication and no console, and finds every statement slow. */
let bare: Nornicd;

beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), "console-api-"));
  const tokens = path.join(folder, "tokens");
  writeFileSync(
    tokens,
    ROLES.map((role) => `${role} ${role}-user ${role}-0123456789abcdef\n`).join(""),
  );
  const start = (name: string, environment: Record<string, string>) =>
    startNornicd({ dataDir: path.join(folder, name), environment });
  [node, bare] = await Promise.all([
    start("node", { NORNICDB_AUTH_TOKENS_FILE: tokens }),
    start("bare", { NORNICDB_HTTP_CONSOLE: "false", NORNICDB_QUERY_SLOW_THRESHOLD: "1ms" }),
  ]);
});

afterAll(async () => {
  await Promise.all([node?.kill("SIGKILL"), bare?.kill("SIGKILL")]);
  rmSync(folder, { recursive: true, force: true });
});

const get = (route: string, headers: Record<string, string> = {}, { url } = node) =>
  httpRequest(url + route, "GET", undefined, headers);
const query = (statement: string, role: string, search = "") =>
  httpRequest(`${node.url}/query${search}`, "POST", { statement }, as(role));

it("a browser gets the console without credentials, under a strict policy, and the log has its address", async () => {
  const page = await get("/", BROWSER);
  expect(page.text).toContain("<title>Nornic console</title>");
  const policy = page.headers.get("content-security-policy");
  expect(policy).toMatch(/^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/);
  expect(policy).not.toMatch(/unsafe|\*|data:|http/);
  const script = await get("/console/app.js");
  expect(script.headers.get("content-encoding")).toBe("gzip");
  expect((await get("/console/app.js", { "accept-encoding": "identity" })).text).toBe(script.text);
  expect(
    (await get("/console/app.js", { "if-none-match": script.headers.get("etag")! })).status,
  ).toBe(304);
  for (const name of ["index.html", "missing.js", "..%2Fnornicd.js"])
    expect((await get(`/console/${name}`)).status).toBe(404);
  expect(node.log()).toContain(`console at ${node.url}/`);
});

it.each([
  ["curl/8.5.0", "*/*"],
  ["Java/17", "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"],
  ["Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4", "text/html"],
  ["Mozilla/5.0", "application/json"],
  ["Mozilla/5.0", "*/*"],
])("%s, accepting %s, gets the discovery document", async (agent, accept) => {
  const { body } = await get("/", { "user-agent": agent, accept });
  expect(body).toMatchObject({ name: "nornic-replication", routes: "/openapi.json" });
});

it("NORNICDB_HTTP_CONSOLE=false turns the console off", async () => {
  expect((await get("/", BROWSER, bare)).body.name).toBe("nornic-replication");
  expect((await get("/console/app.js", BROWSER, bare)).status).toBe(404);
  expect(bare.log()).not.toContain("console at");
});

it("/whoami names the user and the role", async () => {
  for (const role of ROLES)
    expect((await get("/whoami", as(role))).body).toEqual({
      name: `${role}-user`,
      role,
      authenticated: true,
    });
  expect((await get("/whoami")).status).toBe(401);
  expect((await get("/whoami", {}, bare)).body).toMatchObject({
    role: "admin",
    authenticated: false,
  });
});

it("an error has its position, and a notice its description", async () => {
  const failed = await query("WITH '😀' AS a\nRETURN b", "read");
  expect(failed.body.position).toEqual({ offset: 22, line: 2, column: 8 });
  const { body } = await query("MATCH (n:Absent) RETURN n", "read");
  expect(body.summary.notices[0].description).toContain("No node has the label `Absent`");
});

it("a client finds its statement by its tag", async () => {
  const running = query("CALL apoc.util.sleep(600000)", "read", "?tag=mine");
  const { id } = await until("the statement is listed", async () => {
    const { transactions } = (await get("/admin/transactions", as("read"))).body;
    return transactions.find(
      (one: { attributes: { metadata?: string } }) => one.attributes.metadata === '{"tag":"mine"}',
    );
  });
  await httpRequest(`${node.url}/admin/transactions/${id}/terminate`, "POST", {}, as("read"));
  expect((await running).body.outcome).toBe("not_applied");
  expect((await query("RETURN 1", "read", `?tag=${"x".repeat(257)}`)).body.field).toBe("tag");
});

it("slow statements are listed for their user and for administrators, without being logged", async () => {
  const statement = "CALL apoc.util.sleep(1050)";
  await query(statement, "write");
  const listed = async (role: string) => (await get("/admin/slow-queries", as(role))).body;
  const own = expect.objectContaining({
    statement,
    user: "write-user",
    protocol: "http",
    outcome: "ok",
  });
  expect(await listed("write")).toEqual({ threshold_ms: 1_000, queries: [own] });
  expect((await listed("admin")).queries).toContainEqual(own);
  expect((await listed("read")).queries).not.toContainEqual(own);
  expect((await listed("monitor")).code).toBe("FORBIDDEN");
  expect(node.log()).not.toContain("slow_query");
});

it("only the last 100 slow statements are kept, newest first", async () => {
  const statements = Array.from({ length: 105 }, (_, at) => `CALL apoc.util.sleep(3) RETURN ${at}`);
  for (const statement of statements) await httpRequest(`${bare.url}/query`, "POST", { statement });
  const { threshold_ms, queries } = (await get("/admin/slow-queries", {}, bare)).body;
  expect(threshold_ms).toBe(1);
  expect(queries.map((one: { statement: string }) => one.statement)).toEqual(
    statements.slice(5).reverse(),
  );
});
