import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { runInNewContext } from "node:vm";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import { ROOT } from "./tidy/sources.ts";

/** The tools are JavaScript without declarations. */
const tool = (name: string) => import(path.join(ROOT, "tools", `${name}.mjs`));
const manifest = JSON.parse(readFileSync(path.join(ROOT, "package.json"), "utf8"));

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "packaging-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

function write(files: Readonly<Record<string, string>>): void {
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
    writeFileSync(path.join(folder, file), text);
  }
}

/** The packages that the source maps of the published bundles name. */
function bundledPackages(): string[] {
  const lib = path.join(ROOT, "dist/lib");
  const names = readdirSync(lib)
    .filter((file) => file.endsWith(".map") && !file.startsWith("own-"))
    .flatMap((file): string[] => JSON.parse(readFileSync(path.join(lib, file), "utf8")).sources)
    .flatMap((source) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(source)?.[1] ?? []);
  // The source map of fast-copy places its files in node_modules/src.
  return [...new Set(names)].filter((name) => name !== "src");
}

it("`npm pack` leaves nothing to a later hook, which npm would skip after a failure", () => {
  expect(manifest.scripts).not.toHaveProperty("postpack");
});

it.each([
  ["sqlite", 'openSqlite(":memory:")'],
  ["testing", "simulate({})"],
])("an uncaught error of the entry point %s begins with one readable statement", (name, call) => {
  const program = `require("./dist/lib/${name}.cjs").${call}`;
  const { stderr } = spawnSync(process.execPath, ["-e", program], { cwd: ROOT, encoding: "utf8" });
  expect(stderr).toMatch(/dist.lib.*:\d+\r?\n[ \t]+[^;\n]*throw new \w+Error\([^;\n]*;\r?\n/);
});

describe("dependencies", () => {
  it.each(["better-sqlite3", "env-var", "pg-protocol", "ws", "yaml"])(
    "%s is installed, not bundled",
    (name) => {
      expect(manifest.dependencies).toHaveProperty(name);
      expect(bundledPackages()).not.toContain(name);
    },
  );
});

it("the CycloneDX list names every package in the published bundles", () => {
  const lib = path.join(ROOT, "dist/lib");
  const read = (file: string) => readFileSync(path.join(lib, file), "utf8");
  const { components } = JSON.parse(read("bom.cdx.json"));
  const bundled = bundledPackages();
  expect(bundled).toContain("fastify");
  expect(components.map(({ name }) => name)).toEqual(expect.arrayContaining(bundled));
  expect(read("LICENSES.txt")).toContain("Jean-loup Gailly and Mark Adler");
});

it("the copy of @types/better-sqlite3 is published with its notice", async () => {
  const original = (file: string) =>
    readFileSync(path.join(ROOT, "node_modules/@types/better-sqlite3", file), "utf8").trim();
  const copy = (await tool("licenses")).copiedTypesWithNotice(ROOT);
  expect(copy).toContain(`${original("LICENSE")}\n*/\n${original("index.d.ts")}`);
  expect(readFileSync(path.join(ROOT, "dist/lib/LICENSES.txt"), "utf8")).toMatch(
    /^@types\/better-sqlite3 \S+ \(MIT\)\n\n.*MIT License/m,
  );
});

it("the hosted workflow allows programs on its tmpfs before it runs the check", () => {
  const [workflow] = parseAllDocuments(
    readFileSync(path.join(ROOT, ".github/workflows/ci.yml"), "utf8"),
  );
  const commands = workflow.toJS().jobs.check.steps.flatMap(({ run }) => run ?? []);
  expect(commands.join("\n")).toMatch(/^mount -o remount,exec \/dev\/shm$.*^\.ci\/run /ms);
});

it("the hosted workflow runs the release check every week, and on request", async () => {
  const [workflow] = parseAllDocuments(
    readFileSync(path.join(ROOT, ".github/workflows/ci.yml"), "utf8"),
  );
  const { on, jobs } = workflow.toJS();
  expect(on.schedule).toEqual([{ cron: expect.stringMatching(/^\d+ \d+ \* \* \d$/) }]);
  // These expressions are also valid JavaScript.
  const evaluate = (text: string, event_name: string, release?: boolean) =>
    text.replace(/\$\{\{(.*?)\}\}/g, (_, expression) =>
      runInNewContext(expression, { github: { event_name }, inputs: { release } }),
    );
  const { run } = jobs.check.steps.find((step) => step.run?.startsWith(".ci/run"));
  const job = `${jobs.check["timeout-minutes"]} ${run.split(" --shard")[0]}`;
  expect(evaluate(job, "schedule")).toBe("240 .ci/run --release");
  expect(evaluate(job, "workflow_dispatch", true)).toBe("240 .ci/run --release");
  expect(evaluate(job, "push")).toBe("60 .ci/run ");

  const { releaseSteps } = await tool("check-steps");
  const [times, ...others] = releaseSteps(ROOT, false);
  expect([times.name, releaseSteps(ROOT, false, true)]).toEqual(["times", others]);
});

it.each([
  "examples/deploy/Dockerfile",
  "examples/deploy/application/Dockerfile",
  ...readdirSync(path.join(ROOT, ".github/workflows")).map((name) => `.github/workflows/${name}`),
])("%s uses the Node.js that the package requires", (file) => {
  const text = readFileSync(path.join(ROOT, file), "utf8");
  const named = text.matchAll(/(?:FROM node:|image: node:|node-version: )([^\s-]+)/g);
  const [required] = manifest.engines.node.match(/\d+/);
  expect(new Set(named.map(([, version]) => version))).toEqual(new Set([required]));
});

it("the secrets of the deployment examples reach neither git nor the image", () => {
  for (const file of [".gitignore", "examples/deploy/Dockerfile.dockerignore"]) {
    const lines = readFileSync(path.join(ROOT, file), "utf8").split("\n");
    expect(lines).toEqual(expect.arrayContaining(["**/.env", "**/secret"]));
  }
});

it("the TLS lines of the Kubernetes manifest mount the certificate and switch every probe", () => {
  const text = readFileSync(path.join(ROOT, "examples/deploy/kubernetes.yaml"), "utf8");
  const { containers, volumes } = parseAllDocuments(text.replaceAll("#tls ", ""))
    .map((document) => document.toJS())
    .find(({ kind }) => kind === "StatefulSet").spec.template.spec;
  const probe = { httpGet: { scheme: "HTTPS" } };
  const [node] = containers;
  expect(node).toMatchObject({ startupProbe: probe, readinessProbe: probe, livenessProbe: probe });
  expect(node.env).toContainEqual({ name: "NORNICDB_TLS_CERT_FILE", value: "/tls/tls.crt" });
  expect(node.volumeMounts).toContainEqual({ name: "tls", mountPath: "/tls", readOnly: true });
  expect(volumes).toContainEqual({ name: "tls", secret: { secretName: "nornicdb-tls" } });
});

describe("licence terms", () => {
  const TERMS = "Permission is hereby granted. ".repeat(20).trim();
  const collect = async (files: Readonly<Record<string, string>>) => {
    write({ "node_modules/a/package.json": '{"name":"a","version":"1.0.0","license":"MIT"}' });
    write(files);
    return (await tool("licenses")).licensesOf(folder, ["pkg/x.ts", "node_modules/a/lib/x.js"]);
  };

  it.each([
    { "node_modules/a/LICENCE.md": TERMS },
    { "node_modules/a/Readme.md": `# a\n\n## License\n\n${TERMS}\n\n## Thanks\n` },
    { "tools/licenses/a.txt": TERMS },
  ])("are found in each place: %#", async (files) => {
    expect(await collect(files)).toBe(`a 1.0.0 (MIT)\n\n${TERMS}\n`);
  });

  it.each([
    {},
    { "node_modules/a/LICENSE": "\n" },
    { "node_modules/a/README.md": "## License\n\n[MIT](https://other.example/)\n" },
  ])("fail the build when missing: %#", async (files) => {
    await expect(collect(files)).rejects.toThrow(/a 1.0.0 .* tools\/licenses\/a.txt/);
  });
});

it("reports links and hints whose target is not packaged", async () => {
  const files: Record<string, string> = {
    "README.md":
      "[a](docs/a.md#x) [b](docs/) [c](https://other.example) [d](#y) `f[0](z)` [e](pkg)",
    "docs/a.md": "[up](../README.md)\n```js\nf[0](z)\n```\n[r]: b.md\n",
    "dist/lib/x.js": '"docs/a.md lists them"; "see docs/gone.md"',
  };
  const { brokenLinks } = await tool("broken-links");
  expect(brokenLinks(Object.keys(files), (file: string) => files[file])).toEqual([
    "broken link in README.md: pkg is not in the package",
    "broken link in docs/a.md: docs/b.md is not in the package",
    "broken link in dist/lib/x.js: docs/gone.md is not in the package",
  ]);
});

describe("a test with a missing prerequisite", () => {
  async function run(required: string, tck: string | null = folder) {
    const prerequisites = JSON.stringify(path.join(ROOT, "test/harness/prerequisites.ts"));
    write({
      "a.test.js": `import { requires, skipUnless } from ${prerequisites};
        describe("a", requires("tck"), () => { it("b", () => {}); it("c", () => {}); });
        it("d", (context) => skipUnless(context, "tck")); it("e", () => {});`,
    });
    const vitest = (await tool("programs")).toolScript(ROOT, "vitest");
    const reporter = `--reporter=${path.join(ROOT, "tools/summary-reporter.mjs")}`;
    const env = {
      ...process.env,
      TCK_DIR: tck ?? undefined,
      TEST_REQUIRE: required,
      TEST_SKIPS: "",
    };
    const args = [vitest, "run", "--globals", "--reporter=dot", reporter];
    return spawnSync(process.execPath, args, { cwd: folder, env, encoding: "utf8" });
  }

  it("is skipped and listed with its reason", async () => {
    const { status, stdout } = await run("all -tck", null);
    expect(status).toBe(0);
    expect(stdout).toMatch(
      /Skipped tests: 3\n {2}needs the openCypher TCK .*\n {4}a.test.js \(3\)\n$/,
    );
  });

  it("fails if TEST_REQUIRE covers the prerequisite", async () => {
    const { status, stderr } = await run("all");
    expect(status).toBe(1);
    expect(stderr).toContain("TEST_REQUIRE forbids skipping a test that needs the openCypher TCK");
  });
});

describe("on Windows", () => {
  it("npm is started as a script, because npm.cmd needs a shell", async () => {
    const { npmCommand } = await tool("programs");
    const execPath = "C:\\Program Files\\nodejs\\node.exe";
    const command = (env: object) => npmCommand(["ci"], { platform: "win32", execPath, env });
    const bundled = "C:\\Program Files\\nodejs\\node_modules\\npm\\bin\\npm-cli.js";
    expect(command({})).toEqual([execPath, [bundled, "ci"]]);
    expect(command({ npm_execpath: "D:\\yarn.js" })).toEqual([execPath, [bundled, "ci"]]);
    expect(command({ npm_execpath: "D:\\npm-cli.js" })[1]).toEqual(["D:\\npm-cli.js", "ci"]);
  });

  it("every npm script starts a program that cmd.exe finds", () => {
    const batchFiles = readdirSync(ROOT).filter((file) => file.endsWith(".cmd"));
    const known = ["node", ...batchFiles.map((file) => path.basename(file, ".cmd"))];
    for (const script of Object.values<string>(manifest.scripts))
      expect(known).toContain(script.split(" ")[0]);
  });
});

it("the prepare script runs the tools of a checkout, and passes without them", () => {
  const prepare = () =>
    spawnSync(manifest.scripts.prepare, { cwd: folder, shell: true, encoding: "utf8" });
  expect(prepare()).toMatchObject({ status: 0, stdout: "" });
  write({ "tools/run.mjs": "console.log(process.argv.slice(2).join()); throw new Error();" });
  expect(prepare()).toMatchObject({ status: 1, stdout: "prepare\n" });
});
