import { expect, it } from "vitest";
import {
  expectNoWaitForUploads,
  startUploads,
  timed,
  writeSource,
} from "../../harness/large-uploads.js";
import { repetition } from "../../support/lane-sampling.js";

// A share of the upload's own time also holds on a busy machine. The chaos test has the bound of 1 s.
it("HO-4 other responses do not wait for a large upload", { timeout: 1_800_000 }, () =>
  expectNoWaitForUploads({ stream: 32, rename: 32, copyFile: 32, writeFile: 32 }, (ms) => ms / 2),
);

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
