/** Measures real time, so it needs the machine for itself. */

import { it } from "vitest";
import { expectNoWaitForUploads } from "../harness/large-uploads.js";

it("HO-4 no response waits more than 1 s for an upload of 1 GiB", () =>
  expectNoWaitForUploads(
    { stream: 1_024, rename: 1_024, copyFile: 128, writeFile: 128 },
    () => 1_000,
  ));
