/**
 * Measures real time, so it needs the machine for itself. A response also waits for its own commit, so
 * a disk fails this test if its syncs are slow while the kernel writes back the uploaded files.
 */

import { it, vi } from "vitest";
import { expectNoWaitForUploads } from "../harness/large-uploads.ts";

if (process.env.CHAOS_DIRECTORY !== undefined) vi.stubEnv("TMPDIR", process.env.CHAOS_DIRECTORY);

it("HO-4 no response waits more than 1 s for an upload of 1 GiB", () =>
  expectNoWaitForUploads(
    { stream: 1_024, rename: 1_024, copyFile: 128, writeFile: 128 },
    () => 1_000,
  ));

it("FS-4 RN-9 a child process that writes 1 GiB loses nothing, and causes no restart", () =>
  expectNoWaitForUploads({ child: 1_024 }, () => 0, [
    "--health-path",
    "/ping",
    "--hang-timeout",
    "2s",
  ]));
