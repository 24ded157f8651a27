import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { loadConfig } from "../../pkg/config/index.ts";
import { requires } from "../harness/prerequisites.ts";
import { RegionsCluster } from "../harness/regions-cluster.ts";
import { installPrograms, Runbook } from "../harness/runbooks/runbook.ts";
import { expectHealthy } from "../harness/verdicts.ts";
import { run } from "../support/nornicctl.ts";

const PAGE = "docs/operations/regions.md";

const folder = mkdtempSync(path.join(tmpdir(), "regions-docs-"));
/** The new region's settings file. It sets only the data directory; the rest is in the environment. */
const SETTINGS = path.join(folder, "asia.yaml");
/** Phrases that identify the page's table rows on snapshots that `region adopt` refuses. */
const OLDER = "older than the first step";
const NAMESAKE = "an earlier region of that name";
let regions: RegionsCluster;
const page = new Runbook(PAGE, {
  cwd: folder,
  // Replication between regions is asynchronous, so a command is retried until its output matches.
  attemptsMax: 10,
  shells: ({ text }) => [
    {
      environment: {
        ...Object.fromEntries(running()),
        NORNICDB_TOKEN: "token-of-the-operator",
        ...(text.includes("# on asia1") ? regions.environment("asia1") : {}),
      },
      substitutions: [["/etc/nornic/nornicd.yaml", SETTINGS]],
    },
  ],
});

const running = () =>
  regions
    .running()
    .map((id) => [id.replace(/\d+$/, "").toUpperCase(), regions.node(id).url] as const);

/** Setup that the page describes in prose, keyed by the section that needs it. */
const EVENTS: Readonly<Record<string, () => Promise<void>>> = {
  "Network partition": async () => regions.cut(),
  Conflicts: async () => {
    regions.heal();
    await regions.conflict("eu1", "ada");
    await regions.converged();
  },
  "Region loss": async () => {
    await regions.kill("eu1");
  },
  "Region recovery": async () => {
    await regions.start("eu1", ["us"]);
    await regions.leader("eu");
  },
  "Add a region": async () => {
    await copyOfEu(OLDER);
    for (const id of ["eu1", "us1"]) {
      await regions.kill(id, "SIGTERM");
      await regions.start(id);
    }
    await regions.leader("eu");
    writeFileSync(SETTINGS, `data_dir: ${regions.folder("asia1")}`);
  },
};
async function copyOfEu(file: string): Promise<void> {
  const saved = await regions.ctl("eu1", "snapshot", "save", path.join(folder, file));
  expect(saved).toMatchObject({ code: 0, err: "" });
}

const happened = new Set<string>();

beforeAll(async () => {
  installPrograms(path.join(folder, "bin"));
  regions = await RegionsCluster.make(folder, { nodes: { eu: 1, us: 1, asia: 1 } });
  await Promise.all([regions.start("eu1", ["us"]), regions.start("us1", ["eu"])]);
  for (const region of ["eu", "us"]) await regions.streams(region);
});
afterAll(async () => {
  await regions.close();
  rmSync(folder, { recursive: true });
});

it(`${PAGE}: every YAML example is a valid configuration`, () => {
  const examples = page.of("yaml");
  expect(examples.length).toBeGreaterThan(0);
  for (const { text } of examples) {
    expect(() => loadConfig({ file: { path: "n.yaml", text } })).not.toThrow();
  }
});

it("both regions pass doctor, and have no problem", () =>
  expectHealthy(
    regions.running().map((id) => {
      const { url } = regions.node(id);
      return { url, env: { ...regions.environment(id), NORNICDB_HTTP_ADDR: new URL(url).host } };
    }),
  ));

it.each(page.steps())(
  `${PAGE}: the commands at line %i print the output shown`,
  requires("curl"),
  async (_, step) => {
    const title = page.titleOf(step);
    if (!happened.has(title)) await EVENTS[title]?.();
    happened.add(title);
    await page.follow(step);
    if (!step.text.includes("snapshot restore")) return;
    await regions.start("asia1");
    await regions.leader("asia");
  },
);

it(
  `${PAGE}: an added region has the data, and its writes reach the others`,
  requires("curl"),
  async () => {
    await regions.put("asia1", "from-asia");
    await regions.waitForProperties("eu1", "from-asia", {});
    await regions.converged();
  },
);

it.each([OLDER, NAMESAKE])(
  `${PAGE}: region adopt fails with the documented message: %s`,
  requires("curl"),
  async (why) => {
    if (why === NAMESAKE) await copyOfEu(why);
    await regions.kill("asia1");
    regions.wipe("asia1");
    const restore = ["snapshot", "restore", path.join(folder, why)];
    expect(await run(restore, regions.environment("asia1"))).toMatchObject({ exit: 0 });
    await regions.start("asia1");
    await regions.leader("asia");
    const row = page.text.split("\n").find((line) => line.includes(why));
    const [, text] = /^\| `(.+?)` \|/.exec(row ?? "") ?? [];
    expect(await regions.ctl("asia1", "region", "adopt")).toMatchObject({
      code: 1,
      err: expect.stringContaining(text ?? "the page says nothing of it"),
    });
  },
);
