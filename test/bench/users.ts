import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { closedLoop, interleave, type Measured, withRatios } from "./support/closed-loop.ts";
import { HttpLoad } from "./support/http-load.ts";
import { startStandalone } from "./support/processes.ts";
import { printTable, saveResults } from "./support/report.ts";

const CONNECTIONS = 16;
const CONFIGURED = "root:configured-password";
const BASELINE = "NORNICDB_AUTH";
const basic = (credentials: string) => `Basic ${btoa(credentials)}`;

async function measure(url: string, credentials: string): Promise<Measured> {
  const open = () => HttpLoad.open(url, `authorization: ${basic(credentials)}\r\n`);
  const loads = await Promise.all(Array.from({ length: CONNECTIONS }, open));
  const measured = await closedLoop(CONNECTIONS, (caller) =>
    (loads[caller] as HttpLoad).send("GET", "/nodes/a", ""),
  );
  for (const load of loads) load.close();
  return measured;
}

/** Point reads over HTTP as a stored user should be as fast as with the configured password. */
export async function run(): Promise<void> {
  const directory = mkdtempSync(path.join(tmpdir(), "bench-users-"));
  const server = await startStandalone(directory, { NORNICDB_AUTH: CONFIGURED });
  try {
    const setUp = await HttpLoad.open(server.url, `authorization: ${basic(CONFIGURED)}\r\n`);
    const user = { name: "ann", password: "stored-password", roles: ["read"] };
    await setUp.send("PUT", "/nodes/a", "{}");
    await setUp.send("POST", "/admin/users", JSON.stringify(user));
    setUp.close();
    const rows = await interleave([
      { name: BASELINE, run: () => measure(server.url, CONFIGURED) },
      { name: "stored user", run: () => measure(server.url, `${user.name}:${user.password}`) },
    ]);
    const rated = withRatios(rows, ({ name }) => (name === BASELINE ? undefined : BASELINE));
    printTable(`authenticated point reads over HTTP, ${CONNECTIONS} connections`, rated);
    saveResults("users", rated);
  } finally {
    await server.kill("SIGTERM");
    rmSync(directory, { recursive: true });
  }
}
