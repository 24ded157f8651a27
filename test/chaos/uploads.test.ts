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
