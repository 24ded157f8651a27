import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { freePorts, LocalCluster } from "../../../cmd/testing/launcher/index.ts";
import {
  button,
  ConsoleBrowser,
  region,
  runStatement,
  sees,
  signIn,
  typeStatement,
} from "../../harness/browser.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { CommitStall } from "../../harness/faults/commit-stall.ts";
import { HaPair } from "../../harness/ha-pair.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICD, type Nornicd, spawnNode, startNornicd } from "../../harness/nornicd.ts";
import { startProxy } from "../../harness/peers/proxies.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { RegionsCluster } from "../../harness/regions-cluster.ts";
import { repeatUntil, until, untilSucceeds } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

const MARKUP = "<img/src=x/onerror=alert(1)>";
const TOKENS = {
  admin: "admin-0123456789abcdef",
  read: "lesen-ä-0123456789abcdef",
  monitor: "monitor-0123456789abcdef",
};
const ALICE = `Basic ${Buffer.from("alice:pässword").toString("base64")}`;
const TX = "/db/neo4j/query/v2/tx";
const ENDLESS = "CREATE (:Unfinished) WITH 1 AS one CALL apoc.util.sleep(600000) RETURN one";

let folder: string;
let browser: ConsoleBrowser;
let node: Nornicd;
let sqlPort: number;

const asAdmin = (route: string, body: object) =>
  httpRequest(node.url + route, "POST", body, { authorization: `Bearer ${TOKENS.admin}` });
const rowsOf = async (statement: string) => (await asAdmin("/query", { statement })).body.rows;
const show = (page: Page, view: string) =>
  page.getByRole("link", { name: view, exact: true }).click();
const confirm = (page: Page, verb: string) => button(page.getByRole("dialog"), verb).click();

async function openAs(role: keyof typeof TOKENS): Promise<Page> {
  const page = await browser.open(node.url);
  await signIn(page, "", TOKENS[role]);
  await button(page, "Sign out").waitFor();
  return page;
}

async function download(page: Page, format: "CSV" | "JSON") {
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    button(page, `Download ${format}`).click(),
  ]);
  return { name: file.suggestedFilename(), text: readFileSync(await file.path(), "utf8") };
}

async function saveAs(page: Page, name: string): Promise<void> {
  await button(region(page, "Editor"), "Save").click();
  await page.getByLabel("Name", { exact: true }).fill(name);
  await page.keyboard.press("Enter");
}

const stored = (page: Page) => page.evaluate<string>("JSON.stringify(localStorage)");

/** Opens a second tab, which shares the first one's local storage. */
async function openBeside(page: Page): Promise<Page> {
  const [tab] = await Promise.all([
    page.waitForEvent("popup"),
    page.evaluate("open(location.href); 0"),
  ]);
  return tab;
}

async function writeCertificate(): Promise<{ certificate: string; key: string }> {
  const issued = await issueCertificate(await makeAuthority("ours"), "n1");
  const files = { certificate: path.join(folder, "certificate"), key: path.join(folder, "key") };
  writeFileSync(files.certificate, issued.certificate);
  writeFileSync(files.key, issued.key);
  return files;
}

async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; presses < 80; presses += 1) {
    if (await target.evaluate((element) => element.matches(":focus"))) return;
    await page.keyboard.press("Tab");
  }
  throw new Error(`Tab does not reach ${target}`);
}

async function activate(page: Page, target: Locator): Promise<void> {
  await tabTo(page, target);
  await page.keyboard.press("Enter");
}

describe("the console in Chromium", requires("chromium"), () => {
  beforeAll(async () => {
    folder = mkdtempSync(path.join(tmpdir(), "console-"));
    browser = await ConsoleBrowser.launch();
    writeFileSync(
      path.join(folder, "tokens"),
      `admin alice ${TOKENS.admin}\nread ${MARKUP} ${TOKENS.read}\nmonitor watcher ${TOKENS.monitor}\n`,
    );
  });

  afterEach(async () => {
    await browser.closePages();
    expect(browser.incidents.splice(0)).toEqual([]);
  });

  afterAll(async () => {
    await browser?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  // These tests share one node, and the first one loads the sample graph.
  describe("on one node", () => {
    beforeAll(async () => {
      [sqlPort] = await freePorts(1);
      node = await startNornicd({
        dataDir: path.join(folder, "one"),
        environment: {
          NORNICDB_AUTH_TOKENS_FILE: path.join(folder, "tokens"),
          NORNICDB_SQL_ENABLED: "true",
          NORNICDB_SQL_ADDR: `127.0.0.1:${sqlPort}`,
        },
      });
    });

    afterAll(() => node?.kill("SIGKILL"));

    it("signs in, loads the sample, completes a query and expands a node, by keyboard alone", async () => {
      const page = await browser.open(node.url);
      const { keyboard } = page;
      await signIn(page, "alice", "wrong");
      await sees(page, "Sign-in failed");
      // A server's text may begin with a name, so it keeps its case.
      await sees(page, /^wrong user/);
      await signIn(page, "alice", TOKENS.admin);
      await activate(page, button(page, "Load sample graph"));
      await sees(region(page, "Schema"), "15 nodes · 17 relationships");
      await sees(region(page, "Result"), "15 nodes · 17 relationships");

      await keyboard.press("Control+A");
      await keyboard.type("MATCH (n:No");
      const option = page.getByRole("option", { name: /^Norn/, selected: true });
      await untilSucceeds("Norn is selected", () =>
        keyboard.press("ArrowDown").then(() => option.isVisible()),
      );
      await keyboard.press("Enter");
      await keyboard.insertText(") RETURN n ORDER BY n.name");
      await keyboard.press("Control+Enter");
      await sees(page, "3 nodes · 0 relationships");
      await tabTo(page, button(page, "Skuld"));
      await keyboard.press("ArrowRight");
      await sees(page.getByLabel("Details", { exact: true }), '"past"');
      await keyboard.press("Enter");
      await sees(page, "4 nodes · 1 relationship");
      await tabTo(page, page.getByRole("tab", { name: "Graph" }));
      await keyboard.press("ArrowRight");
      await sees(page, '(:Norn {domain: "present", name: "Verdandi"})');

      await page.reload();
      await sees(region(page, "History"), "MATCH (n:Norn) RETURN n ORDER BY n.name");
      await button(region(page, "Schema"), "hall").click();
      await sees(region(page, "Result"), "3 nodes · ");
      await button(region(page, "History"), "Clear").click();
      await sees(page.getByRole("dialog"), "This deletes 1 statement");
      await confirm(page, "Clear");
      await sees(region(page, "History"), "No statements yet.");
      await activate(page, button(page, "Sign out"));
      await page.reload();
      await button(page, "Sign in").waitFor();
    });

    it("draws the relationships among the returned nodes, unless that is turned off", async () => {
      const page = await openAs("read");
      await runStatement(page, "MATCH (n) RETURN n");
      await sees(page, "15 nodes · 17 relationships (17 not in the result)");
      expect(await page.locator(".edge").count()).toBe(17);
      await runStatement(
        page,
        "MATCH (g:God) OPTIONAL MATCH (g)-[r]->(:God {name: 'Thor'}) RETURN g, r",
      );
      await sees(page, "5 nodes · 3 relationships (2 not in the result)");
      await page.getByLabel("Connect nodes").uncheck();
      await sees(page, /^5 nodes · 1 relationship$/);
      await page.reload();
      await runStatement(page, "MATCH (n) RETURN n");
      await sees(page, "15 nodes · 0 relationships");
      expect(await page.getByLabel("Connect nodes").isChecked()).toBe(false);
    });

    it("lets a new user choose a password, follows the role, and signs the user out when dropped", async () => {
      await rowsOf("CREATE USER grace SET PASSWORD 'first-password'");
      await rowsOf("GRANT ROLE read TO grace");
      const page = await browser.open(node.url);
      const choose = async (password: string, repeated: string) => {
        await page.getByLabel("New password").fill(password);
        await page.getByLabel("Repeat it").fill(repeated);
        await page.keyboard.press("Enter");
      };
      await signIn(page, "grace", "first-password");
      await choose("second-password", "secnod-password");
      await sees(page, "The two new passwords differ.");
      await choose("short", "short");
      await sees(page, "8 to");
      await choose("second-password", "second-password");
      await sees(region(page, "Schema"), "15 nodes");
      const authorization = `Basic ${btoa("grace:second-password")}`;
      const { body } = await httpRequest(`${node.url}/whoami`, "GET", undefined, { authorization });
      expect(body).toMatchObject({ name: "grace", role: "read" });

      await show(page, "Activity");
      await rowsOf("GRANT ROLE admin TO grace");
      await sees(page, "All transactions in the cluster");
      await rowsOf("REVOKE ROLE admin FROM grace");
      await sees(page, "Your transactions in the cluster");
      await sees(page.getByRole("banner"), /^read$/);

      await rowsOf("ALTER USER grace SET PASSWORD CHANGE REQUIRED");
      await button(page, "Sign in").waitFor();
      await signIn(page, "grace", "second-password");
      await choose("third-password", "third-password");
      await button(page, "Sign out").waitFor();

      await rowsOf("DROP USER grace");
      await button(page, "Sign in").waitFor();
    });

    it("shows exact integers, plans, and errors at their position, and keeps no parameter", async () => {
      const page = await openAs("admin");
      await button(page, "Parameters").click();
      await page.getByLabel("Parameters as JSON").fill('{"big": 9223372036854775806, "f": 2.0}');
      await runStatement(
        page,
        "RETURN $big + 1 AS a, -9007199254740993 AS b, $f AS c, 'password' AS d, 1e20 AS e, 5 AS `2025`, 4 AS `2024`",
      );
      await sees(page, "1 row");
      expect(await page.getByRole("cell").allTextContents()).toEqual([
        "9223372036854775807",
        "-9007199254740993",
        "2.0",
        '"password"',
        "1e+20",
        "5",
        "4",
      ]);
      await page.getByRole("tab", { name: "JSON" }).click();
      await sees(page, '"$int": "9223372036854775807"');
      await sees(page, '"e": 1e+20');
      await sees(page, /"e": 1e\+20,\s+"2025": 5,\s+"2024": 4/);
      expect(await stored(page)).not.toContain("9223372036854775806");

      await runStatement(page, "PROFILE MATCH (g:God) RETURN g.name");
      await sees(region(page, "Plan"), "NodeByLabelScan");
      await runStatement(page, "MATCH (g:God)\nRETURN g.name, missing.name");
      await sees(page, "Nothing was changed.");
      expect(await page.locator(".cm-line .error").textContent()).toBe("missing");
    });

    it("captions a node with a name, or with the property chosen for its label", async () => {
      await rowsOf("CREATE (:Customer {companyName: 'A', active: true, city: 'Oslo'})");
      const page = await openAs("read");
      const statement = "MATCH (n) WHERE n:Customer OR n.name = 'Odin' RETURN n";
      const graph = page.getByLabel("Graph", { exact: true });
      await runStatement(page, statement);
      await button(graph, "A").press("Enter");
      await page.getByLabel("Caption of Customer").selectOption({ label: "city" });
      await button(graph, "Oslo").waitFor();
      await page.reload();
      await runStatement(page, statement);
      await button(graph, "Odin").waitFor();
      await button(graph, "Oslo").press("Enter");
      await page.getByLabel("Caption of Customer").selectOption({ label: "Automatic" });
      await button(graph, "A").waitFor();
    });

    it("runs a script with commands up to its first error, and explains one without writing", async () => {
      const page = await openAs("admin");
      const script = region(page, "Script");
      const count = () => rowsOf("MATCH (n:A|B|C) RETURN count(n)");
      await runStatement(page, "CREATE (:A); CREATE (:B);");
      await sees(script, "2 statements completed");
      await runStatement(
        page,
        ":param zip=01234\n:param day => date('2026-01-31')\n:params {n: 1e20}\n// ;\n" +
          "CREATE (c:C {s: ';'}) RETURN $zip, $day, $n; RETURN missing;\nCREATE (:C)",
      );
      await sees(script, "Stopped at line 5 · 4 completed · 1 not run");
      await sees(page.getByRole("alert"), "(line 5, column 53)");
      expect(await page.locator(".cm-line .error").textContent()).toBe("missing");
      await script.getByRole("button", { name: /1 node created/ }).click();
      const values = ['"01234"', 'date("2026-01-31")', "1e+20"];
      expect(await page.getByRole("cell").allTextContents()).toEqual(values);
      await runStatement(page, ":param");
      await sees(region(page, "Parameters"), "1e+20");

      await runStatement(
        page,
        "CREATE INDEX by_s FOR (c:C) ON (c.s);\n:schema\n:exit\nCREATE (:C)",
      );
      await sees(region(page, "Indexes"), "by_s");
      await sees(region(page, "Relationship types"), "PARENT_OF");
      await runStatement(page, "help");
      await sees(region(page, "Commands"), ":rollback");
      await runStatement(page, ":source a.cypher\nCREATE (:C)");
      await sees(page.getByRole("alert"), "The console does not support :source");
      await typeStatement(
        page,
        "// EXPLAIN\nCREATE (:C);\nPROFILE CREATE (:C);\nCYPHER 5 PROFILE CREATE (:C)",
      );
      await button(page, "Explain").click();
      await sees(script, "3 statements completed");
      await region(page, "Plan").waitFor();
      await runStatement(page, `${ENDLESS}; CREATE (:C)`);
      await button(page, "Cancel").click();
      await sees(script, "Cancelled at line 1 · 0 completed · 1 not run");
      expect(await count()).toEqual([[3]]);

      await page.route(
        /tag=/,
        async (route) => {
          const response = await route.fetch();
          await button(page, "Cancel").click();
          await route.fulfill({ response });
        },
        { times: 1 },
      );
      await runStatement(page, "CREATE (:C);\nCREATE (:C)");
      await sees(script, "Cancelled before line 2 · 1 completed · 1 not run");
      await sees(page, "The statement completed before Cancel could stop it.");
      expect(await count()).toEqual([[4]]);
    });

    it("keeps a transaction open between runs, and rolls it back on an error or at sign-out", async () => {
      const page = await openAs("admin");
      const banner = region(page, "Open transaction");
      const count = () => rowsOf("MATCH (n:Order) RETURN count(n)");
      await runStatement(page, ":begin\nCREATE (:Order)");
      await sees(region(page, "Script"), "not committed");
      const response = page.waitForResponse(/\/tx\//);
      await runStatement(page, "MATCH (n:Order) RETURN 'own ' + count(n)");
      await sees(page.getByRole("cell"), "own 1");
      const { expires } = (await (await response).json()).transaction;
      await sees(banner, new Date(expires).toTimeString().slice(0, "00:00:00".length));
      expect(await count()).toEqual([[0]]);
      await button(banner, "Commit").click();
      await sees(page, "Transaction committed");

      await runStatement(page, ":begin\nCREATE (:Order);\nRETURN missing;\n:commit");
      await sees(page.getByRole("alert"), "The transaction was rolled back.");
      expect(await page.locator(".cm-line .error").textContent()).toBe("missing");
      await runStatement(page, ":begin\nCREATE (:Order);\n:comit");
      await sees(page.getByRole("alert"), "Unknown command :comit");
      expect(await banner.count()).toBe(0);
      await runStatement(page, ":begin\nCREATE (:Order);\n:rollback");
      await sees(page, "Transaction rolled back");

      const running = async () => (await rowsOf("SHOW TRANSACTIONS YIELD transactionId")).length;
      await runStatement(page, ":begin\nCREATE (:Order)");
      await banner.waitFor();
      const rollback = page.context().waitForEvent("request", (one) => one.method() === "DELETE");
      await button(page, "Sign out").click();
      await rollback;
      await until("only the listing runs", async () => (await running()) === 1);
      expect(await count()).toEqual([[1]]);
    });

    it("reports a commit whose response is lost as unknown, and a terminated transaction as rolled back", async () => {
      const page = await openAs("admin");
      const commit = button(region(page, "Open transaction"), "Commit");
      await page.route(/commit$/, (route) => route.fetch().then(() => route.abort()), { times: 1 });
      await runStatement(page, ":begin\nCREATE (:Payment)");
      await commit.click();
      await sees(
        page.getByRole("alert"),
        "The outcome is unknown, and the change may still appear",
      );

      await runStatement(page, ":begin\nCREATE (:Payment)");
      await commit.waitFor();
      await sees(page, "Not committed yet");
      await rowsOf(
        "SHOW TRANSACTIONS YIELD transactionId AS id, currentQuery WHERE NOT currentQuery STARTS WITH 'SHOW' TERMINATE TRANSACTIONS id YIELD message RETURN message",
      );
      await sees(region(page, "Open transaction"), "The transaction has ended.");
      await sees(region(page, "Result"), /^Rolled back$/);
      expect(await page.getByText(/not committed/i).count()).toBe(0);
      await runStatement(page, "CREATE (:Payment)");
      await sees(page.getByRole("alert"), "The transaction was rolled back.");
      expect(await rowsOf("MATCH (n:Payment) RETURN count(n)")).toEqual([[1]]);
    });

    it("loses no transaction by accident, and reports only a rollback that the node has confirmed", async () => {
      const page = await openAs("admin");
      const banner = region(page, "Open transaction");
      const alert = region(page, "Result").getByRole("alert");
      await runStatement(page, ":begin\nCREATE (:Draft)");
      await banner.waitFor();
      await runStatement(page, ":begin\nCREATE (:Draft)");
      await sees(alert, "A transaction is already open.");
      await typeStatement(page, "RETURN first");
      await button(page, "Explain").click();
      await sees(alert, "(line 1, column 8)");
      await runStatement(page, "EXPLAIN RETURN second");
      await sees(alert, "`second`");
      await Promise.all([page.waitForEvent("dialog"), page.evaluate("location.reload()")]);
      expect(browser.incidents.splice(0)).toEqual(["dialog: "]);

      await page.context().setOffline(true);
      await button(banner, "Roll back").click();
      await sees(alert, "may still hold the transaction");
      await page.context().setOffline(false);
      await runStatement(page, "MATCH (n:Draft) RETURN 'own ' + count(n)");
      await sees(page.getByRole("cell"), "own 1");

      await runStatement(page, ENDLESS);
      await sees(page.getByRole("status"), "Running");
      for (const name of ["Commit", "Roll back"])
        expect(await button(banner, name).isDisabled()).toBe(true);
      await button(page, "Cancel").click();
      await sees(page, "Cancelled. The transaction was rolled back.");
    });

    it("protects a running write from a double click, a reload and a second run, and keeps the text", async () => {
      const page = await openAs("admin");
      const requests: string[] = [];
      page.on("request", (one) => one.url().includes("tag=") && requests.push(one.url()));
      const doubleClick = async (name: string, shown: string) => {
        await button(page, name).click();
        await sees(region(page, "Result"), shown);
        await page.mouse.down({ clickCount: 2 });
        await page.mouse.up({ clickCount: 2 });
      };
      await typeStatement(page, "CREATE (:Double)");
      await doubleClick("Run", "1 node created");
      await runStatement(
        page,
        "UNWIND [0, 600000] AS ms CALL (ms) { CALL apoc.util.sleep(ms) CREATE (:Double) } IN TRANSACTIONS OF 1 ROW",
      );
      await until(
        "a batch is committed",
        async () => (await rowsOf("MATCH (n:Double) RETURN n")).length === 2,
      );
      await show(page, "Activity");
      await button(
        region(page, "Running").getByRole("row").filter({ hasText: "UNWIND" }),
        "Terminate",
      ).click();
      await sees(page.getByRole("dialog"), "Batches that IN TRANSACTIONS has committed stay.");
      await confirm(page, "Cancel");
      await show(page, "Query");

      await Promise.all([page.waitForEvent("dialog"), page.evaluate("location.reload()")]);
      expect(browser.incidents.splice(0)).toEqual(["dialog: "]);
      await button(region(page, "Schema"), "God").click({ force: true });
      expect(await page.getByLabel("Cypher statement").textContent()).toMatch(/^UNWIND/);
      await runStatement(page, "RETURN 'never run'");
      expect(await stored(page)).not.toContain("never run");

      await doubleClick("Cancel", "Some batches were committed");
      await sees(region(page, "Result"), "its first batch wrote is committed");
      await show(page, "Cluster");
      await sees(page, "1 of 1 healthy");
      expect(await region(page, "Throughput").locator(".bars > *").count()).toBe(30);
      expect(requests).toHaveLength(2);

      await show(page, "Query");
      await page.reload();
      await sees(page.getByLabel("Cypher statement"), "never run");
    });

    it("takes a held Enter key as one action", async () => {
      const page = await browser.open(node.url);
      const requests: string[] = [];
      page.on("request", (one) => requests.push(...(/whoami|tag=/.exec(one.url()) ?? [])));
      const hold = async (shown: string) => {
        await page.keyboard.down("Enter");
        await sees(page, shown);
        await page.keyboard.down("Enter");
        await page.keyboard.up("Enter");
      };
      await page.getByLabel("Password or token").fill("wrong");
      requests.length = 0;
      await hold("Sign-in failed");
      await page.getByLabel("Password or token").fill("");
      expect(requests).toEqual(["whoami"]);
      await signIn(page, "", TOKENS.admin);
      await typeStatement(page, "CREATE (:Held)");
      await button(page, "Run").focus();
      await hold("1 node created");
      await typeStatement(page, "CREATE (:Held), (:Held)");
      await page.keyboard.down("Control");
      await hold("2 nodes created");
      await page.keyboard.up("Control");
      await runStatement(page, "MATCH (n:Held) RETURN 'found ' + count(n)");
      await sees(page.getByRole("cell"), "found 3");
      expect(requests.filter((one) => one === "tag=")).toHaveLength(3);
    });

    it("shows a transaction's age, and does not terminate its connection's next one", async () => {
      const sql = new pg.Client({
        host: "127.0.0.1",
        port: sqlPort,
        user: "alice",
        password: TOKENS.admin,
      });
      await sql.connect();
      onTestFinished(() => sql.end());
      await sql.query("BEGIN");
      const page = await openAs("admin");
      await show(page, "Activity");
      const row = region(page, "Running").getByRole("row").filter({ hasText: "'first'" });
      await repeatUntil("the busy transaction is 2 s old", async () => {
        await sql.query("SELECT 'first'");
        return row.getByText(/^([2-9]|\d\d+)\.\d s$/).isVisible();
      });
      await button(row, "Terminate").click();
      await sql.query("COMMIT; BEGIN; SELECT 'second'");
      await confirm(page, "Terminate");
      await sees(page.getByRole("dialog"), "it may have ended");
      expect((await sql.query("COMMIT")).command).toBe("COMMIT");
    });

    it("gives each label of a drawing its own colour, and counts uncommitted relationships apart", async () => {
      const page = await openAs("admin");
      const nodes = [..."ABCDEFGHIJKL"].map((label) => `(${label}:Colour${label})`);
      await runStatement(page, `:begin\nCREATE ${nodes} RETURN *;\n:rollback`);
      await sees(page, "12 nodes · 0 relationships");
      const fills = await page
        .locator(".node circle[fill]")
        .evaluateAll((all) => all.map((one) => getComputedStyle(one).fill));
      expect(new Set(fills).size).toBe(12);

      await runStatement(page, ":begin\nCREATE p = ({name: 'Draft'})-[:TO]->() RETURN p");
      await button(page.getByLabel("Graph", { exact: true }), "Draft").press("Enter");
      await sees(page, "1 drawn; the committed data has 0");
      await button(page, "Roll back").click();
      await sees(page, "Transaction rolled back");
    });

    it("downloads every row and value, in a transaction too, and keeps formulas as text", async () => {
      const page = await openAs("admin");
      await runStatement(
        page,
        `RETURN 9223372036854775807 AS i, -2.0 AS f, null AS n, '' AS e, '=1+1' AS \`@x\`,
          'ä,"b"\\nc' AS s, datetime('2026-01-31T10:00:01.000000001[Europe/Oslo]') AS t`,
      );
      const time = "2026-01-31T10:00:01.000000001+01:00[Europe/Oslo]";
      expect(await download(page, "CSV")).toEqual({
        name: "result.csv",
        text: `\uFEFFi,f,n,e,'@x,s,t\r\n9223372036854775807,-2.0,,"",'=1+1,"ä,""b""\nc",${time}\r\n`,
      });
      const exact = {
        i: { $int: "9223372036854775807" },
        f: { $float: -2 },
        t: { $datetime: time },
      };
      expect(JSON.parse((await download(page, "JSON")).text)).toEqual([
        { ...exact, n: null, e: "", "@x": "=1+1", s: 'ä,"b"\nc' },
      ]);

      // A transaction uses another encoding in both directions.
      const all = `[1, -9007199254740993, 2.0, -0.0, 0.0 / 0.0, 1e20, 0.5, true, null, {\`$int\`: 'a'},
        date('2026-01-31'), localtime('10:00:01'), time('10:00:01Z'), duration('P1DT2S'),
        localdatetime('2026-01-31T10:00:01'), datetime('2026-01-31T10:00:01Z'), datetime('${time}'),
        point({x: -1e-7, y: 2}), point({longitude: 1, latitude: 2, height: 3})]`;
      const match = "MATCH p = (a {name: 'Odin'})-[r:RIDES]->() RETURN a, r, p";
      await runStatement(page, `:param all => ${all}\n:begin\n${match}, $all AS all;\n:commit`);
      await sees(region(page, "Script"), "4 statements completed");
      const { body } = await asAdmin("/query?types=exact", { statement: `${match}, ${all}` });
      const [received] = JSON.parse((await download(page, "JSON")).text);
      expect([Object.values(received)]).toEqual(body.rows);

      await runStatement(page, "UNWIND range(1, 10005) AS i RETURN i");
      await sees(page, "A download has all of them.");
      const numbers = Array.from({ length: 10_005 }, (_, at) => `${at + 1}\r\n`);
      expect((await download(page, "CSV")).text).toBe(`\uFEFFi\r\n${numbers.join("")}`);
    });

    it("saves, replaces and deletes queries, and stores no password, however it was typed", async () => {
      const page = await openAs("admin");
      const saved = region(page, "Saved queries");
      const editor = page.getByLabel("Cypher statement");
      const old = JSON.stringify(["CREATE USER bob SET PASWORD 'long-secret'", "RETURN 'old'"]);
      await page.evaluate(`localStorage["nornic.history.alice"] = ${JSON.stringify(old)}`);
      for (const text of ["RETURN 1", "RETURN 2"]) {
        await typeStatement(page, text);
        await saveAs(page, MARKUP);
        await page.getByRole("dialog").waitFor({ state: "detached" });
      }
      await page.reload();
      await sees(region(page, "History"), "RETURN 'old'");
      await button(saved, MARKUP).click();
      expect(await editor.textContent()).toBe("RETURN 2");

      for (const [statement, shown] of [
        ["CREATE USER bob SET PASWORD 'long-secret'", "The statement failed"],
        [":param p => 'long-secret'", "$p"],
        ["ALTER USER nobody SET PASSWORD $p", "nobody"],
        [":param place => 'Khyber Pass'", "$place"],
        ["RETURN 1; CREATE USER bob IDENTIFIED BY 'long-secret'", "Stopped at line 1"],
      ] as const) {
        await runStatement(page, statement);
        await sees(region(page, "Result"), shown);
      }
      await saveAs(page, "bob");
      await sees(page.getByRole("dialog"), "It may contain a password");
      await confirm(page, "Cancel");
      expect(await stored(page)).not.toContain("long-secret");
      await sees(region(page, "History"), "Khyber Pass");
      await Promise.all([page.waitForEvent("dialog"), page.evaluate("location.reload()")]);
      expect(browser.incidents.splice(0)).toEqual(["dialog: "]);
      expect(await page.evaluate("JSON.stringify(sessionStorage)")).not.toContain("long-secret");

      await button(saved, `Delete ${MARKUP}`).click();
      await confirm(page, "Delete");
      await sees(saved, "None yet.");
      expect(await stored(page)).not.toContain("RETURN 2");
      await page.evaluate("Storage.prototype.setItem = () => { throw new Error('full') }; 0");
      await typeStatement(page, "RETURN 3");
      await saveAs(page, "three");
      await sees(page.getByRole("dialog"), "local storage is full or blocked");
    });

    it("saves ordinary names and comments, and warns before it replaces another tab's query", async () => {
      const page = await openAs("admin");
      const tab = await openBeside(page);
      await typeStatement(tab, "RETURN 2");
      await button(region(tab, "Editor"), "Save").click();
      await tab.getByLabel("Name", { exact: true }).fill("Add user to team");
      await sees(tab, "Only the text is saved");

      await runStatement(page, "// Create node with name 'Ada'\nRETURN 1");
      await sees(region(page, "History"), "Create node with name 'Ada'");
      for (const name of ["Add user to team", "Created users per month"]) {
        await saveAs(page, name);
        await button(region(page, "Saved queries"), name).waitFor();
      }
      await sees(tab, "This replaces the saved query of that name.");
    });

    it("applies a write once if the browser resends it, and still runs batched statements", async () => {
      const page = await openAs("admin");
      await page.route(/tag=/, (route) => route.fetch().then(() => route.continue()), { times: 1 });
      await runStatement(page, "CREATE (:Once)");
      await sees(page, "Committed");
      expect(await rowsOf("MATCH (n:Once) RETURN count(n)")).toEqual([[1]]);
      await runStatement(page, "MATCH (n:Once) CALL (n) { DELETE n } IN TRANSACTIONS");
      await sees(page, "1 node deleted");

      await page.route(/\/tx\//, (route) => route.fetch().then(() => route.continue()));
      await runStatement(page, ":begin\nCREATE (:Once);\n:commit");
      await sees(region(page, "Script"), "3 statements completed");
      expect(await rowsOf("MATCH (n:Once) RETURN count(n)")).toEqual([[1]]);
    });

    it(
      "draws a bounded part of 100,000 rows and of 10,000 neighbours, and says what it left out",
      repetition(),
      async () => {
        await rowsOf(
          "CREATE (h:Hub {name: 'hub'}) WITH h UNWIND range(1, 10000) AS i CREATE (h)-[:TO]->()",
        );
        const page = await openAs("admin");
        await runStatement(page, "UNWIND range(1, 100000) AS i RETURN i");
        await sees(page, "Showing the first 10,000 of 100,000 rows");
        await button(page, "Next page").click();
        await sees(page, "101–200 of 10,000");
        expect(await page.getByRole("cell").count()).toBe(100);

        await runStatement(page, "MATCH (h:Hub) RETURN h");
        await button(page, "hub").click();
        await sees(page, "50 of 10,000 drawn");
        await button(page, "Draw more").click();
        await sees(page, "100 of 10,000 drawn");
        await runStatement(page, "MATCH path = (:Hub)-->() RETURN path");
        await sees(page, "not drawn: 9,701 nodes and 9,701 relationships");
        expect(await page.locator(".node").count()).toBe(300);
        for (const _ of [1, 2, 3]) await button(page, "Zoom out").click();
        expect(await page.locator(".hub-captions text").first().textContent()).toBe("hub");
      },
    );

    it("steps through earlier statements with Ctrl+Up, and back to the draft", async () => {
      const page = await openAs("admin");
      for (const n of [1, 2]) {
        await runStatement(page, `RETURN ${n} + 770`);
        await sees(region(page, "Result"), `77${n}`);
      }
      await typeStatement(page, "RETURN 3");
      const shown: (string | null)[] = [];
      for (const key of ["Up", "Up", "Down", "Down"]) {
        await page.keyboard.press(`Control+Arrow${key}`);
        shown.push(await page.getByLabel("Cypher statement").textContent());
      }
      expect(shown).toEqual(["RETURN 2 + 770", "RETURN 1 + 770", "RETURN 2 + 770", "RETURN 3"]);
    });

    it("cancels its own statement, and terminates a transaction that blocks another", async () => {
      const page = await openAs("admin");
      await runStatement(page, ENDLESS);
      await button(page, "Cancel").click();
      await sees(page, "Cancelled. Nothing was changed.");

      const holding =
        "MATCH (g:God {name: 'Thor'}) SET g.age = 1 WITH g CALL apoc.util.sleep(600000) RETURN g";
      await asAdmin(TX, {
        statement: "MATCH (g:God {name: 'Odin'}) SET g.eyes = 2",
      });
      const waiter = rowsOf("MATCH (g:God {name: 'Odin'}) SET g.eyes = 1 RETURN g.eyes");
      const runaway = asAdmin("/query", { statement: holding });
      await show(page, "Activity");
      await sees(region(page, "Lock waits"), "SET g.eyes = 2");
      const terminate = async (text: string) => {
        await activate(
          page,
          button(region(page, "Running").getByRole("row").filter({ hasText: text }), "Terminate"),
        );
        await activate(page, button(page.getByRole("dialog"), "Terminate"));
        await page.getByRole("dialog").waitFor({ state: "detached" });
      };
      await terminate("SET g.eyes = 2");
      expect(await waiter).toEqual([[1]]);
      await rowsOf("CALL apoc.util.sleep(1000)");
      await terminate("SET g.age = 1");
      expect((await runaway).body.outcome).toBe("not_applied");
      await sees(page, "Nothing is running");
      await sees(region(page, "Slow queries"), holding);
      expect(await rowsOf("MATCH (n:Unfinished) RETURN n")).toEqual([]);
    });

    it("shows markup as text, and a read-only user can change nothing", async () => {
      const name = `\`${MARKUP}\``;
      await rowsOf(`CREATE (a:${name} {name: '${MARKUP}', ${name}: 1})-[:${name}]->(a)`);
      const page = await openAs("read");
      await sees(page.getByRole("banner"), MARKUP);
      await button(region(page, "Schema"), MARKUP).first().click();
      await button(page.getByLabel("Graph", { exact: true }), MARKUP).click();
      await sees(page, "1 of 1 drawn");
      await sees(page.getByLabel("Details", { exact: true }), `"${MARKUP}"`);
      await runStatement(page, `RETURN '${MARKUP}' AS ${name}`);
      await sees(page.getByRole("cell"), MARKUP);
      await runStatement(page, `RETURN ${name}`);
      await sees(page.getByRole("alert"), MARKUP);

      await runStatement(page, `MATCH (n:${name}) DETACH DELETE n`);
      await sees(page, "Permission denied");
      expect(await rowsOf(`MATCH (n:${name}) RETURN count(n)`)).toEqual([[1]]);
      await runStatement(page, `CALL apoc.util.sleep(600000) RETURN '${MARKUP}'`);
      await show(page, "Activity");
      await sees(region(page, "Running"), `RETURN '${MARKUP}'`);
      await show(page, "Cluster");
      await sees(region(page, "Verification"), "Full check");
      expect(await button(page, "Verify now").count()).toBe(0);
      expect(await page.locator("img").count()).toBe(1);
      await expect(page.evaluate("document.body.innerHTML = '<b>'")).rejects.toThrow("TrustedHTML");
      browser.incidents.splice(
        0,
        Infinity,
        ...browser.incidents.filter((one) => !one.includes("TrustedHTML")),
      );

      const monitor = await openAs("monitor");
      await sees(monitor, "1 of 1 healthy");
      await show(monitor, "Query");
      await sees(monitor, "This view needs the role read");
    });
  });

  it("serves a reader with a token over TLS, reports the idle timeout, and says how long sign-ins are limited", async () => {
    const { certificate, key } = await writeCertificate();
    const secure = await startNornicd({
      dataDir: path.join(folder, "tls"),
      environment: {
        NORNICDB_AUTH_TOKENS_FILE: path.join(folder, "tokens"),
        NORNICDB_QUERY_IDLE_TIMEOUT: "1s",
        NORNICDB_TLS_ENABLED: "true",
        NORNICDB_TLS_CERT_FILE: certificate,
        NORNICDB_TLS_KEY_FILE: key,
      },
    });
    onTestFinished(async () => void (await secure.kill("SIGKILL")));
    // The browser has no way to trust the test's authority.
    const page = await browser.open(secure.url, { ignoreHTTPSErrors: true });
    expect(page.url()).toMatch(/^https:/);
    await signIn(page, "", TOKENS.read);
    await sees(page, "A user with the role write can load a sample graph here.");
    await runStatement(page, "CREATE ()");
    await sees(page, "Permission denied");
    await runStatement(page, ENDLESS.replace("CREATE (:Unfinished) ", ""));
    await button(page, "Cancel").click();
    await sees(page, "Cancelled. Nothing was changed.");
    await runStatement(page, ":begin");
    await button(region(page, "Open transaction"), "Dismiss").click();
    await sees(page, "Transaction rolled back");
    await runStatement(page, ":begin");
    await sees(page, "Transaction begun");
    await page.context().setOffline(true);
    await runStatement(page, "RETURN 1");
    await sees(page, "The transaction will not commit. The node may hold its locks");
    await page.context().setOffline(false);
    await show(page, "Cluster");
    await sees(page, "1 of 1 healthy");
    expect(await button(page, "Verify now").count()).toBe(0);

    await button(page, "Sign out").click();
    let attempts = 0;
    await repeatUntil("sign-ins are limited", async () => {
      const response = page.waitForResponse(/whoami/);
      await signIn(page, "", `wrong-${attempts++}`);
      await page.locator("[type=submit][aria-disabled=false]").waitFor();
      return (await response).status() === 429;
    });
    await sees(page, "try again in 6 s");
  });

  // These tests share one cluster, and the last one kills two of its nodes.
  describe("on a Raft cluster", () => {
    const ids = ["n1", "n2", "n3"];
    let cluster: RaftCluster;

    beforeAll(async () => {
      cluster = await RaftCluster.make(path.join(folder, "raft"), ids, {
        NORNICDB_AUTH: "alice:pässword",
        NORNICDB_BACKUP_URL: `file://${folder}/backup`,
        NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "2s",
        NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s",
      });
      await Promise.all(ids.map((id) => cluster.start(id, ids)));
    });

    afterAll(() => cluster?.close());

    it("shows a lock wait on a member that has not written, and cancels the waiter through a follower", async () => {
      const leader = await cluster.leader();
      const [first, second] = ids.filter((id) => id !== leader).map((id) => cluster.node(id).url);
      const post = (route: string, body: object) =>
        httpRequest(first + route, "POST", body, { authorization: ALICE });
      await post("/query", { statement: "CREATE (:Lock)" });
      const { body } = await post(TX, { statement: "MATCH (n:Lock) SET n.by = 'holder'" });
      const [waiter, watcher] = [
        await browser.open(first),
        await browser.open(`${second}/#activity`),
      ];
      for (const page of [waiter, watcher]) await signIn(page, "alice", "pässword");
      await runStatement(waiter, "MATCH (n:Lock) SET n.by = 'waiter'");
      for (const name of ["'waiter'", "'holder'"]) await sees(region(watcher, "Lock waits"), name);
      await button(waiter, "Cancel").click();
      await sees(waiter, "Cancelled. Nothing was changed.");
      await sees(watcher, "No transaction waits for a lock");
      const last = await post(`${TX}/${body.transaction.id}/commit`, {
        statement: "MATCH (n:Lock) RETURN n.by",
      });
      expect(last.body.data.values).toEqual([["holder"]]);
    });

    it("runs a transaction and cancels a statement behind nginx", requires("nginx"), async () => {
      const proxy = await startProxy(
        "nginx",
        folder,
        ids.map((id) => cluster.node(id).url),
      );
      onTestFinished(() => proxy.close());
      const page = await browser.open(proxy.url);
      await signIn(page, "alice", "pässword");
      await runStatement(page, ":begin\nCREATE (:Proxied);\nCREATE (:Proxied)");
      await button(region(page, "Open transaction"), "Commit").click();
      await sees(page, "Transaction committed");
      await runStatement(page, ENDLESS);
      await button(page, "Cancel").click();
      await sees(page, "Cancelled. Nothing was changed.");
      await runStatement(page, "MATCH (n:Proxied|Unfinished) RETURN 'found ' + count(n)");
      await sees(page.getByRole("cell"), "found 2");
      await show(page, "Cluster");
      await sees(page, "3 of 3 healthy");
    });

    it("manages a user, runs a transaction and connects its nodes through a follower", async () => {
      const { url } = cluster.node(await cluster.follower());
      const page = await browser.open(url);
      const authorization = `Basic ${btoa("ann:long-secret")}`;
      const whoami = () => httpRequest(`${url}/whoami`, "GET", undefined, { authorization });
      const complete = async (script: string) => {
        const shown = await page.locator(".result > *").first().elementHandle();
        await runStatement(page, script);
        await shown?.waitForElementState("hidden");
        const outcome = await region(page, "Script").getByRole("status").textContent();
        expect(outcome).toMatch(/statements completed$/);
      };
      await signIn(page, "alice", "pässword");
      await sees(page, /The graph is empty|Run a statement/);
      await complete(
        "CREATE USER ann IF NOT EXISTS SET PASSWORD 'long-secret' CHANGE NOT REQUIRED;\n" +
          "GRANT ROLE read TO ann;\nSHOW USERS",
      );
      await sees(page.getByRole("row").filter({ hasText: '"ann"' }), '"read"');
      await until("ann can read", async () => (await whoami()).body.role === "read");
      await complete(
        "DROP USER ann IF EXISTS;\n:begin\nMERGE (a:From)-[:TO]->(b:To) RETURN a, b;\n:commit",
      );
      await sees(page, "2 nodes · 1 relationship (1 not in the result)");
      await until("ann is refused", async () => (await whoami()).status === 401);
      expect(await stored(page)).not.toContain("long-secret");
    });

    it("transfers leadership, shows a failover without a reload, and links to the others when its node dies", async () => {
      const first = await cluster.leader();
      const [target, last] = ids.filter((id) => id !== first) as [string, string];
      const page = await browser.open(`${cluster.node(first).url}/#cluster`);
      await signIn(page, "alice", "pässword");
      await sees(region(page, "Verification"), "equal");
      await sees(region(page, "Backup"), "archiving");
      const link = page.getByLabel(`Member ${last}`).getByRole("link");
      const opened = page.context().waitForEvent("page");
      await link.click({ modifiers: ["Control"] });
      await (await opened).close();
      await page.reload();
      await button(page, "Sign out").waitFor();
      await link.click();
      await signIn(page, "alice", "pässword");
      await button(page, "Sign out").click();
      await page.goBack();
      await sees(page, new URL(cluster.node(first).url).host);
      await signIn(page, "alice", "pässword");

      await button(page.getByLabel(`Member ${target}`), "Make leader").click();
      await sees(page.getByRole("dialog"), `Transfer leadership to ${target}?`);
      expect(await cluster.leader()).toBe(first);
      await confirm(page, "Transfer leadership");
      await sees(region(page, "Timeline"), `${target} became leader ${first} handed over`);
      await sees(region(page, "Members"), `${target} is leader.`);

      await cluster.kill(target);
      const elected = await cluster.leader();
      await sees(region(page, "Leader"), elected);
      await sees(page, "2 of 3 healthy");
      await sees(page.getByLabel(`Member ${target}`), /^(not responding|unreachable)$/);
      await sees(region(page, "Timeline"), new RegExp(`${elected} became leader .*${target}`));

      await cluster.kill(first);
      await sees(page.getByRole("alert"), `${first} does not respond`);
      await page.getByRole("link", { name: `Open ${last}` }).click();
      await signIn(page, "alice", "pässword");
      await sees(page, "writes are blocked");
      expect(await page.locator(".link").allTextContents()).toEqual(Array(3).fill("no leader"));
      expect(page.url()).toBe(`${cluster.node(last).url}/#cluster`);
    });
  });

  // These tests share one cluster, and the last one kills its voters.
  describe("with a primary region", () => {
    const regions = { eu: ["eu1", "eu2", "eu3"], us: ["us1"] };
    const stalls = new Map<string, CommitStall>();
    let cluster: LocalCluster;
    const roles = async () => {
      const leader = await until("a leader is elected", () => cluster.findLeader());
      return [leader, ...regions.eu.filter((id) => id !== leader)] as [string, string, string];
    };
    const release = () => {
      for (const stall of stalls.values()) stall.release();
    };
    const get = async (id: string, route: string) =>
      (await httpRequest(cluster.node(id).url + route)).body;

    beforeAll(async () => {
      const ids = Object.values(regions).flat();
      const ports = await freePorts(ids.length);
      for (const [at, id] of ids.entries()) stalls.set(id, await CommitStall.start(ports[at]));
      cluster = new LocalCluster({
        topology: { mode: "multi_region", regions, primaryRegion: "eu" },
        addresses: new Map(ids.map((id) => [id, stalls.get(id)!.address])),
        directory: path.join(folder, "primary"),
        environment: (id) => ({
          NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${ports[ids.indexOf(id)]}`,
          NORNICDB_CLUSTER_ADVERTISE_ADDR: stalls.get(id)!.address,
          NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "2s",
        }),
        process: { program: NORNICD },
        spawn: spawnNode,
      });
      await Promise.all(ids.map((id) => cluster.launch(id)));
      await until("all are healthy", () => cluster.isOk("us1", "/cluster/health"));
    });

    afterAll(async () => {
      await cluster?.close();
      for (const stall of stalls.values()) stall.close();
    });

    /** Presses Cancel while the followers withhold their acknowledgements, and then lets it commit. */
    async function cancelDuringCommit(page: Page, label: string, start: () => Promise<void>) {
      const [leader, ...followers] = await roles();
      onTestFinished(release);
      const held = Promise.all(followers.map((id) => stalls.get(id)!.hold()));
      const countOf = async () => (await get(leader, `/nodes?label=${label}&limit=1&count`)).total;
      await start();
      await held;
      await button(page, "Cancel").click();
      await sleep(6_000);
      expect(await region(page, "Result").getByRole("status").textContent()).toBe("Cancelling");
      // The page waits for as long as the node lists the transaction.
      const listing = await page.evaluate("fetch('admin/transactions').then((one) => one.json())");
      expect(listing).toMatchObject({ transactions: [{ state: "active" }] });
      expect(await countOf()).toBe(0);
      release();
      await sees(region(page, "Result"), /1,200 nodes created|^Transaction committed$/);
      expect(await page.getByText("Cancelled").count()).toBe(0);
      expect(await countOf()).toBe(1_200);
    }
    const creating = (label: string) =>
      `UNWIND range(1, 1200) AS a CREATE (:${label} {a: randomUUID()})`;

    it("waits for a commit that outlasts Cancel, and reports that it took effect", async () => {
      const page = await browser.open(cluster.node((await roles())[0]).url);
      await runStatement(page, `:begin\n${creating("Slow")}`);
      await sees(page, "Not committed yet");
      await cancelDuringCommit(page, "Slow", () => button(page, "Commit").click());
    });

    it("does so through a follower, behind nginx with TLS", requires("nginx"), async () => {
      const { url } = cluster.node((await roles())[1]);
      const own = mkdtempSync(path.join(folder, "proxy-"));
      const proxy = await startProxy("nginx", own, [url, url, url], "", await writeCertificate());
      onTestFinished(() => proxy.close());
      const page = await browser.open(proxy.secureUrl, { ignoreHTTPSErrors: true });
      await cancelDuringCommit(page, "Slower", () => runStatement(page, creating("Slower")));
      await runStatement(page, ":begin\nCREATE (:Secure);\n:commit");
      await sees(region(page, "Script"), "3 statements completed");
    });

    it("names an unreachable successor, and after the loss of the region shows only what it knows", async () => {
      const [first, second, third] = await roles();
      await httpRequest(`${cluster.node(first).url}/admin/verify`, "POST", {});
      const page = await browser.open(`${cluster.node("us1").url}/#cluster`);
      const members = region(page, "Members");
      await sees(members, "primary region eu");
      await sees(region(page, "Verification"), "equal");
      const tabs = await page.getByRole("navigation").getByRole("link").allTextContents();
      expect(tabs).toEqual(["Query", "Cluster", "Activity"]);

      await button(page.getByLabel(`Member ${third}`), "Make leader").click();
      await cluster.kill(third);
      await confirm(page, "Transfer leadership");
      await sees(page.getByRole("dialog"), `${third} is unreachable; ${first} stays leader`);
      await sees(page.getByRole("dialog"), "The leadership was not transferred");
      await confirm(page, "Cancel");
      await button(page.getByLabel(`Member ${second}`), "Make leader").click();
      await confirm(page, "Transfer leadership");
      await sees(members, `${second} is leader.`);

      await Promise.all([first, second].map((id) => cluster.kill(id)));
      await sees(members, "No known leader");
      await sees(page, "nornicctl doctor --lost eu");
      await sees(region(page, "Leader"), "3 unknown");
      expect(await page.getByText("Waiting for").count()).toBe(0);
      expect(await members.getByRole("link", { name: "Open console" }).count()).toBe(3);
      await page.waitForResponse(/accounts/);
      await sees(region(page, "Verification"), "equal");
      await page.reload();
      await sees(region(page, "Verification"), "unknown: no response from eu1, eu2, eu3");
      expect(await get("us1", "/admin/replication/lag")).toMatchObject({ lag_entries: null });
    });
  });

  // These tests share two regions. The first three leave no conflict open, and the last kills one.
  describe("in two regions", () => {
    let cluster: RegionsCluster;
    const query = async (id: string, statement: string) => {
      const { status, body } = await cluster.request(id, "/query", "POST", { statement });
      expect(status, body.detail).toBe(200);
      return body.rows;
    };

    beforeAll(async () => {
      cluster = await RegionsCluster.make(path.join(folder, "regions"), {
        nodes: { eu: 1, us: 1 },
      });
      await cluster.startAll();
    });

    afterAll(() => cluster?.close());

    it("resolves conflicts between two regions", async () => {
      cluster.cut();
      for (const id of ["ada", "bob"]) {
        await cluster.put("eu1", id, { city: MARKUP });
        await cluster.put("us1", id, { city: "Ockham" });
      }
      cluster.heal();
      const { winner, losers } = await cluster.conflict("eu1", "ada");
      const page = await browser.open(`${cluster.node("eu1").url}/#conflicts`);
      const ada = page.getByRole("article", { name: "n:ada" });
      await ada.waitFor();
      expect(await ada.getByRole("definition").allTextContents()).toEqual([
        `"${winner.value}"`,
        `"${losers[0].value}"`,
      ]);
      await button(ada, `Keep the version of ${losers[0].origin}`).click();
      await confirm(page, "Resolve");
      await cluster.waitForProperties("us1", "ada", { city: losers[0].value });

      await button(page.getByRole("article", { name: "n:bob" }), "Set another value").click();
      await page.getByLabel("Value as JSON").fill("9007199254740993");
      await confirm(page, "Resolve");
      await sees(page.getByRole("dialog"), "cannot hold a date, an integer beyond 2^53");
      await page.getByLabel("Value as JSON").fill('"Cambridge"');
      await confirm(page, "Resolve");
      await sees(page, "No open conflicts");
      await cluster.waitForProperties("us1", "bob", { city: "Cambridge" });
      await show(page, "Cluster");
      await sees(page.getByLabel("Region us"), "streaming");
    });

    it("announces every change of a resolution, shows what was kept, and leaves an emptied page", async () => {
      const ids = Array.from({ length: 26 }, (_, at) => `p${at + 10}`);
      cluster.cut();
      for (const id of ids) {
        await cluster.put("eu1", id, { city: "Turin", zip: 10100 });
        await cluster.put("us1", id, { city: "Ockham", zip: 23 });
      }
      cluster.heal();
      const [loser] = (await cluster.conflict("eu1", "p35")).losers;
      const kept =
        loser.origin === "eu" ? { city: "Turin", zip: 10100 } : { city: "Ockham", zip: 23 };
      const page = await browser.open(`${cluster.node("eu1").url}/#conflicts`);
      const city = (id: string) => page.getByRole("article", { name: `n:${id}/property:city` });
      await button(page, "Next page").click();
      await button(city("p35"), `Keep the version of ${loser.origin}`).click();
      const announced = await page.getByRole("dialog").locator("pre").textContent();
      expect(announced).toBe(`city: "${kept.city}"\nzip: ${kept.zip}`);
      await confirm(page, "Resolve");
      await cluster.waitForProperties("us1", "p35", kept);

      await button(city("p10"), "Set another value").click();
      await page.getByLabel("Value as JSON").fill("null");
      await confirm(page, "Resolve");
      await city("p10").waitFor({ state: "detached" });
      expect(Object.keys(await cluster.properties("eu1", "p10"))).toEqual(["zip"]);

      await page.getByRole("tab", { name: "Resolved" }).click();
      await sees(city("p35"), `${loser.origin} current`);
      await sees(city("p10"), "Removed");
      expect(await page.getByText("winner").count()).toBe(0);
      const { out } = await cluster.ctl("eu1", "conflicts", "list", "--ended");
      expect(out).toMatch(new RegExp(`^n:p35/property:city.* {2}"${kept.city}"$`, "m"));
      await query("eu1", "MATCH (n) DELETE n");
      await cluster.converged();
    });

    it("shows what each region wrote, what will be stored, and where long values differ", async () => {
      const text = "x".repeat(2_500);
      await cluster.put("eu1", "gone", { v: 0, w: 0 });
      await cluster.converged();
      cluster.cut();
      await cluster.request("eu1", "/nodes/gone", "PATCH", { properties: { v: 1 } });
      await cluster.request("us1", "/nodes/gone", "PATCH", { properties: { v: 2, w: 5 } });
      await cluster.request("us1", "/nodes/gone", "DELETE");
      for (const id of ["eu1", "us1"]) await cluster.put(id, "long", { text: text + id });
      cluster.heal();
      await cluster.converged();
      const page = await browser.open(`${cluster.node("eu1").url}/#conflicts`);
      const life = page.getByRole("article", { name: "n:gone/life" });
      const written = ['["X"]', "1", "5 (written by us)"];
      await life.waitFor();
      expect(await life.getByRole("definition").allTextContents()).toEqual(written);
      await button(life, "Keep the version of eu").click();
      expect(await page.getByRole("dialog").locator("pre").textContent()).toBe(
        "The node, with its relationships, is kept: (:X {v: 1, w: 5})",
      );
      await confirm(page, "Resolve");
      await cluster.waitForProperties("us1", "gone", { v: 1, w: 5 });

      const long = page.getByRole("article", { name: "n:long" });
      expect((await long.locator("mark").allTextContents()).sort()).toEqual(["eu", "us"]);
      await button(long, "Show the whole value").first().click();
      await sees(long, text);

      await page.getByRole("tab", { name: "Resolved" }).click();
      await sees(life, "resolved by eu");
      expect((await life.getByRole("definition").allTextContents()).slice(0, 3)).toEqual(written);
      await query("eu1", "MATCH (n) DELETE n");
      await cluster.converged();
    });

    it("names the entity of each conflict, and links to it", async () => {
      await query(
        "eu1",
        `CREATE (:Person {token: "t", name: "Ada", nick: "Countess"})-[:KNOWS]->(:Person {name: "Bob"}),
        (:City {title: "Tu\u202erin"})`,
      );
      await cluster.put("eu1", "last");
      await cluster.waitForProperties("us1", "last", {});
      cluster.cut();
      for (const id of ["eu1", "us1"])
        await query(id, `MATCH (n {name: "Ada"})-[r]->() SET n.city = "${id}", r.since = "${id}"`);
      await query("eu1", "MATCH (n:City) SET n.size = 1");
      await query("us1", "MATCH (n:City) DELETE n");
      cluster.heal();
      await until("all are listed", async () => (await cluster.conflicts("eu1")).length === 3);
      const knows = '(:Person "Ada")-[:KNOWS]->(:Person "Bob")';
      const { out } = await cluster.ctl("eu1", "conflicts", "list");
      expect(out.match(/(?<= [ne]:\S+ )\(.*?\)(?= {2})/g)?.sort()).toEqual([
        '(:City "Tu\\u{202e}rin")',
        '(:Person "Ada")',
        knows,
      ]);

      const page = await browser.open(`${cluster.node("eu1").url}/#conflicts`);
      await sees(page.locator("body"), '(:City "Tu\\u{202e}rin")');
      expect(await page.content()).not.toContain("\u202e");
      await show(page, '(:Person "Ada")');
      await sees(region(page, "Result"), "Ada");
      await page.evaluate(
        `localStorage.setItem("nornic.captions", '[["Person","property:nick"]]')`,
      );
      await show(page, "Conflicts");
      await show(page, knows.replace("Ada", "Countess"));
      await sees(region(page, "Result"), "KNOWS");
    });

    it("offers no choice where nothing is undone, and names the entities of a violation and an absent region", async () => {
      await query("eu1", "CREATE CONSTRAINT FOR (u:User) REQUIRE u.email IS UNIQUE");
      await query(
        "eu1",
        "CREATE (:Item {name: 'Lamp', stock: 1}), (:Team {name: 'Red'}), (:Fan {name: 'Eve'})",
      );
      await cluster.converged();
      cluster.cut();
      for (const id of ["eu1", "us1"]) {
        await query(id, "MATCH (i:Item) WHERE i.stock > 0 SET i.stock = i.stock - 1");
        await query(id, `CREATE (:User {name: '${id}', email: 'same'})`);
      }
      await query("eu1", "MATCH (f:Fan), (t:Team) CREATE (f)-[:LIKES]->(t)");
      await query("us1", "MATCH (t:Team) DELETE t");
      cluster.heal();
      await cluster.converged();
      const page = await browser.open(`${cluster.node("eu1").url}/#conflicts`);
      const card = (hasText: string) => page.getByRole("article").filter({ hasText });
      for (const id of ["eu1", "us1"]) await sees(card("unique violation"), `(:User "${id}")`);
      await sees(card("deleted node"), '(:Fan "Eve")-[:LIKES]->(:Team "Red")');

      await sees(card("Lamp"), "nothing is undone");
      expect(await card("Lamp").getByRole("definition").allTextContents()).toEqual([
        "0",
        "0",
        "-1",
      ]);
      expect(await card("Lamp").getByRole("button").allTextContents()).toEqual([
        "Mark as reviewed",
      ]);
      await button(card("Lamp"), "Mark as reviewed").click();
      await confirm(page, "Resolve");
      await card("Lamp").waitFor({ state: "detached" });
      expect(await query("eu1", "MATCH (i:Item) RETURN i.stock")).toEqual([[-1]]);

      expect(await page.getByText("is not in contact").count()).toBe(0);
      await cluster.kill("us1");
      await sees(page, "Region us is not in contact.");
    });
  });

  it("compares a salvaged write with the current value, replays it, and keeps listing a refused one", async () => {
    const pair = await HaPair.make(path.join(folder, "pair"), {
      named: true,
      witness: true,
      environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" },
    });
    onTestFinished(() => pair.close());
    const put = (id: string, city: string) =>
      httpRequest(`${pair.node(id).url}/nodes/ada`, "PUT", { properties: { city } });
    const create = (id: string) =>
      httpRequest(`${pair.node(id).url}/nodes/bob`, "PUT", {}, { "if-none-match": "*" });
    await pair.startBoth();
    await pair.kill("b");
    expect((await put("a", "Turin")).status).toBe(201);
    await create("a");
    await pair.kill("a");
    await pair.launch("b");
    const force = { force: true, others_stopped: true };
    await until(
      "b is promoted",
      async () =>
        (await httpRequest(`${pair.node("b").url}/admin/promote`, "POST", force)).status === 200,
    );
    await pair.leads("b");
    await put("b", "London");
    await create("b");
    await pair.launch("a");
    await pair.streams("a");

    const page = await browser.open(`${pair.node("b").url}/#conflicts`);
    await show(page, "Files on a");
    await sees(page, '"Turin"');
    await sees(page, '"London"');
    await button(page, "Replay").click();
    // On a loaded machine a replay can time out. The dialog then stays open, and a retry is safe.
    const report = page.getByText(/^(1 applied, 0|0 applied, 1) already there, 1 refused$/);
    await until("the file is replayed", async () => {
      const replay = button(page.getByRole("dialog"), "Replay");
      await replay.click({ timeout: 500 }).catch(() => {});
      return report.isVisible();
    });
    expect((await httpRequest(`${pair.node("b").url}/nodes/ada`)).body.properties).toEqual({
      city: "Turin",
    });
    await page.reload();
    await sees(page, "The last replay refused 1 write");
    await sees(page, /^Entry \d+: .*bob/);
    const [{ id }] = (await httpRequest(`${pair.node("a").url}/admin/salvage`)).body.files;
    const shown = await run(["salvage", "show", id, "--endpoint", pair.node("a").url]);
    expect(shown.out).toMatch(/the replay refused it: .*bob/);
    await button(page, "Discard").click();
    await confirm(page, "Discard");
    await sees(page, "No salvage files on a");
  });
});
