import { readFileSync } from "node:fs";
import { it } from "vitest";
import { Machine } from "../../harness/supervised.ts";
import { scaled } from "../../support/lane-sampling.ts";
import { PRELOAD, project } from "../../support/sqlite/project.ts";

const TERMINATED = new URL("../../harness/workloads/terminated-calls.cjs", import.meta.url);

it.for(["the preload", "run"])(
  "under %s, a handle stays usable after a timeout of vm has terminated its call",
  async (host) => {
    const files = { "app.cjs": readFileSync(TERMINATED, "utf8") };
    const args = ["app.cjs", String(scaled(60, 2_000))];
    if (host === "run") await new Machine({}, files).run(["node", ...args]).prints("usable");
    else
      await project(files)
        .start({}, [...PRELOAD, ...args])
        .prints("usable");
  },
);
