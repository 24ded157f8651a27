import { rmSync, truncateSync } from "node:fs";
import { expect, it } from "vitest";
import {
  expectNoWaitForUploads,
  startUploads,
  timed,
  writeSource,
} from "../../harness/large-uploads.ts";
import { Server } from "../../harness/served.ts";
import { repetition } from "../../support/lane-sampling.ts";

// A share of the upload's own time also holds on a busy machine. The chaos test has the bound of 1 s.
it("HO-4 other responses do not wait for a large upload", { timeout: 1_800_000 }, () =>
  expectNoWaitForUploads(
    { stream: 32, rename: 32, copyFile: 32, writeFile: 32, child: 32 },
    (ms) => ms / 2,
  ),
);

it("FS-4 FS-11 a response follows all that was written to a large file that stays open", async () => {
  const application = `const fs = require("fs"), { randomBytes, hash } = require("crypto");
    fs.mkdirSync("data", { recursive: true });
    const hashes = () => fs.readdirSync("data").filter((name) => name[0] !== ".").sort()
      .map((name) => name + " " + hash("sha1", fs.readFileSync("data/" + name))).join();
    const large = () => randomBytes(12 * 2 ** 20);
    async function store() {
      const log = fs.openSync("data/a", "a");
      fs.writeSync(log, large());
      const stream = fs.createWriteStream("data/stream");
      for (const bytes of [large(), "more"]) await new Promise((done) => stream.write(bytes, done));
      await fs.promises.appendFile("data/appended", large());
      // As a checkpoint does: the journal's rows move into the main file.
      fs.writeFileSync("data/journal", "rows");
      fs.writeSync(fs.openSync("data/w+", "w+"), large());
      fs.writeFileSync("data/a", "header", { flag: "r+" });
      fs.writeSync(log, "more");
      fs.rmSync("data/journal");
    }
    require("http").createServer(async ({ url }, response) => {
      if (url === "/store") await store();
      response.end(hashes());
    }).listen(process.env.PORT, "127.0.0.1");`;
  const server = await Server.create({ NORNICDB_FILES: "data" }, { "app.cjs": application });
  server.run(["node", "app.cjs"]);
  await server.serves();
  const told = await (await server.request("/store")).text();
  await server.current.signal("SIGKILL");
  // The node's volume loses some of what was not synced, and is mounted again without a reboot.
  for (const name of ["a", "w+", "appended"]) rmSync(server.at(`data/${name}`));
  truncateSync(server.at("data/stream"));
  server.run(["node", "app.cjs"]);
  await server.serves();
  expect(told.split(",")).toHaveLength(4);
  expect(await (await server.request("/")).text()).toBe(told);
});

it("RN-9 a health check that waits for a cut restarts nothing", {
  ...repetition(),
  timeout: 600_000,
}, async () => {
  const server = await startUploads(["--health-path", "/ping", "--hang-timeout", "1s"]);
  writeSource(server, 1_024);
  await timed(server, "renameSync");
  await server.serves();
  expect(server.current.err).toContain("does not respond");
  expect(server.starts).toBe(1);
});
