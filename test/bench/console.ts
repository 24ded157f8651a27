/** The web console: the server's start with and without it, and how long large results block the page. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Page } from "playwright-core";
import { button, ConsoleBrowser, runStatement, sees } from "../harness/browser.ts";
import { cpuSeconds, startStandalone } from "./support/processes.ts";

const STARTS = 7;
/** Long enough for a layout to settle. */
const SETTLE_MS = 4_000;

const print = (name: string, figure: string) =>
  process.stdout.write(`${name.padEnd(48)}${figure}\n`);

async function measureStarts(folder: string): Promise<void> {
  const seconds = { true: [] as number[], false: [] as number[] };
  for (let round = 0; round < STARTS; round += 1) {
    for (const [setting, samples] of Object.entries(seconds)) {
      const node = await startStandalone(path.join(folder, setting), {
        NORNICDB_HTTP_CONSOLE: setting,
      });
      samples.push(cpuSeconds(node.process));
      await node.kill("SIGTERM");
    }
  }
  for (const [setting, samples] of Object.entries(seconds)) {
    const median = samples.sort((a, b) => a - b)[Math.floor(STARTS / 2)];
    print(`start, NORNICDB_HTTP_CONSOLE=${setting}`, `${median?.toFixed(2)} s of CPU`);
  }
}

/** Browsers report the tasks that block the main thread for 50 ms or more. */
async function measureBlocking(
  page: Page,
  name: string,
  action: () => Promise<void>,
): Promise<void> {
  await page.evaluate("globalThis.longest = 0");
  await action();
  await page.waitForTimeout(SETTLE_MS);
  const ms = await page.evaluate<number>("globalThis.longest");
  print(name, `longest task ${ms === 0 ? "under 50" : ms} ms`);
}

async function measurePage(page: Page): Promise<void> {
  const query = async (statement: string, awaited: string) => {
    await runStatement(page, statement);
    await sees(page, awaited);
  };
  await page.evaluate(`new PerformanceObserver((list) => {
    globalThis.longest = Math.max(globalThis.longest, ...list.getEntries().map((task) => task.duration));
  }).observe({ type: "longtask" })`);
  await query(
    "CREATE (h:Hub {name: 'hub'}) WITH h UNWIND range(1, 10000) AS i CREATE (h)-[:TO]->({i: i})",
    "Committed",
  );
  await measureBlocking(page, "100,000 rows", () =>
    query("UNWIND range(1, 100000) AS i RETURN i, 'row ' + i, {list: [i, 1.0]}", "of 100,000 rows"),
  );
  await measureBlocking(page, "10,000 paths as a graph", () =>
    query("MATCH path = (:Hub)-->() RETURN path", "not drawn"),
  );
  await query("MATCH (h:Hub) RETURN h", "1 row");
  await measureBlocking(page, "expanding a node with 10,000 neighbours", async () => {
    await button(page, "hub").click();
    await sees(page, "of 10,000 drawn");
  });
}

export async function run(): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), "bench-console-"));
  await measureStarts(folder);
  const node = await startStandalone(path.join(folder, "page"));
  const browser = await ConsoleBrowser.launch();
  try {
    await measurePage(await browser.open(node.url));
  } finally {
    await browser.close();
    await node.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  }
}
