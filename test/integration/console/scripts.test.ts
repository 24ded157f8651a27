/** The console's scripts against a real node. These parts of it need no browser. */
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { startTestServer, type TestServer } from "../../../cmd/testing/index.ts";
import { Api } from "../../../console/api/client.ts";
import { SAMPLE_GRAPH } from "../../../console/query/sample-graph.ts";
import { loadSchema } from "../../../console/query/schema.ts";
import { inputsOf } from "../../../console/script/inputs.ts";
import { failureOutcome, wasStopped } from "../../../console/script/outcome.ts";
import { type Script, ScriptRun } from "../../../console/script/script-run.ts";
import { HttpFaultProxy } from "../../harness/faults/http-fault-proxy.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { until } from "../../harness/until.ts";

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer();
});
afterAll(() => server.close());

/** Resolves the relative paths, as a page does. */
class ApiAt extends Api {
  readonly #url: string;

  constructor(url: string) {
    super();
    this.#url = url;
  }

  override send(path: string, init: RequestInit): Promise<Response> {
    return super.send(`${this.#url}/${path}`, init);
  }
}

const prepare = (text: string, more: Partial<Script> = {}, url = server.http) =>
  new ScriptRun(new ApiAt(url), { inputs: inputsOf(text), parameters: {}, mode: "write", ...more });

async function execute(text: string, more: Partial<Script> = {}) {
  const run = prepare(text, more);
  await run.execute();
  return { steps: run.steps, ...run.steps.at(-1)!.result };
}

const rowsOf = async (statement: string) =>
  (await httpRequest(`${server.http}/query`, "POST", { statement })).body.rows;
const countOf = async (pattern: string) => (await rowsOf(`MATCH ${pattern} RETURN count(*)`))[0][0];

it("loads the sample once, however many tabs load it", async () => {
  const runs = await Promise.all([1, 2, 3].map(() => execute(SAMPLE_GRAPH)));
  runs.push(await execute(SAMPLE_GRAPH));
  expect(runs.map(({ problem }) => problem)).toEqual(Array(4).fill(undefined));
  expect([await countOf("()"), await countOf("()-->()")]).toEqual([15, 17]);
});

it.each([
  [
    ":begin\nCREATE (:E);\nEXPLAIN MATCH (n RETURN n;\n:commit",
    0,
    "This statement changed nothing. The transaction was rolled back.",
  ],
  [
    "CREATE (:E);\n:begin\nCREATE (:E);\nRETURN missing;\n:commit",
    1,
    "The transaction was rolled back. The changes of 1 earlier statement stay committed.",
  ],
  [
    ":begin\nCREATE (:E);\n:commit\nCREATE (:E);\nRETURN 1;\nRETURN missing",
    2,
    "This statement changed nothing. The changes of 2 earlier statements stay committed.",
  ],
  [
    ":begin\nCREATE (:E);\n:rollback\nRETURN missing",
    0,
    "This statement changed nothing. The transaction was rolled back.",
  ],
  ["RETURN 1; RETURN missing", 0, "This statement changed nothing."],
])("says what is left of %j", async (script, nodes, outcome) => {
  await rowsOf("MATCH (n:E) DELETE n");
  expect(failureOutcome((await execute(script)).steps)).toBe(outcome);
  expect(await countOf("(:E)")).toBe(nodes);
});

it("reads a quoted parameter as a string, and refuses one that has two readings", async () => {
  const { rows } = await execute(
    ":param a='Ada; B\\'s'\n:param b=it's\n:param c=1;\nRETURN $a, $b, $c",
  );
  expect(rows).toEqual([["Ada; B's", "it's", 1]]);
  for (const [argument, detail] of [
    ["a=1; RETURN $a", "after the semicolon"],
    ["a => 1; RETURN $a", "after the semicolon"],
    ["a=1, b=2", "may be a string or code"],
    ["a=1 // one", "may be a string or code"],
    ["a=['x']", "may be a string or code"],
    ["a=date('2026-01-31')", "may be a string or code"],
  ])
    expect((await execute(`:param ${argument}`)).problem?.detail).toContain(detail);
});

it("takes no command for a label, and no label in brackets for a command", async () => {
  const { problem } = await execute(":begin\nCREATE (:F);\nMATCH (n:F) SET n:Checked\n:commit");
  expect(problem?.detail).toContain(":commit on line 4 may be a command or a label");
  expect(await countOf("(:F|Checked|commit)")).toBe(0);
  await execute("CREATE (n\n:commit\n) SET n\n:Checked\n:`begin`");
  expect(await countOf("(:commit:Checked:begin)")).toBe(1);
});

it("places the error of a later batch in the script, and counts the committed batches", async () => {
  const script = `RETURN 1;\nRETURN 2;\nRETURN 3;\nUNWIND [2, 1, 0] AS i
CALL (i) { CREATE (:G {n: 2 / i}) } IN TRANSACTIONS OF 1 ROW`;
  const { problem } = await execute(script);
  expect(problem).toMatchObject({
    outcome: "partial",
    detail: expect.stringMatching(/\(line 5, /),
  });
  expect(script.slice(problem?.position?.offset)).toMatch(/^(2 )?\/ i/);
  expect(problem?.detail).toContain("its first 2 batches wrote is committed");
});

it("names a bad parameter alike inside and outside a transaction", async () => {
  for (const day of [{ $day: "2026-01-31" }, { $int: "many" }, { $date: 5 }]) {
    const { problem } = await execute("RETURN $day", { parameters: { day } });
    expect(problem?.field).toBe("parameters.day");
    expect((await execute(":begin\nRETURN $day", { parameters: { day } })).problem).toEqual(
      problem,
    );
  }
});

it("gives up on a proxy that stops responding, and claims only what it knows", async () => {
  const { readProcedures } = await loadSchema(new ApiAt(server.http));
  const cancelAt = async (request: RegExp, script: string) => {
    const proxy = await HttpFaultProxy.start(Number(new URL(server.http).port));
    onTestFinished(() => proxy.close());
    const hasStopped = () => proxy.requests.some((one) => request.test(one));
    proxy.faultOf = () => (hasStopped() ? "hang" : undefined);
    const run = prepare(script, { readProcedures }, `http://127.0.0.1:${proxy.port}`);
    const done = run.execute();
    await until("the proxy has stopped", async () => hasStopped());
    run.cancel();
    await done;
    return [wasStopped(run.steps.at(-1)!), failureOutcome(run.steps)];
  };
  const unknown = [
    false,
    expect.stringMatching(/^The outcome is unknown, and the change may still/),
  ];
  expect(
    await Promise.all([
      cancelAt(/tag=/, "CREATE (:H)"),
      cancelAt(/tag=/, "CALL db.labels() YIELD label RETURN label"),
      cancelAt(/tx\?/, ":begin"),
      cancelAt(/tx\//, ":begin\nCREATE (:H)"),
      cancelAt(/commit$/, ":begin\nCREATE (:H);\n:commit"),
    ]),
  ).toEqual([
    unknown,
    [true, "Nothing was changed."],
    [true, "Nothing was changed."],
    [true, expect.stringMatching(/^The transaction will not commit/)],
    unknown,
  ]);
});
