import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";

it.for([
  ["size=16k", /ENOSPC.*\n +next: free disk space/],
  ["ro", /EROFS.*\n +next: mount the volume read-write/],
] as const)(
  "doctor names the remedy for a volume with the option %s",
  requires("namespaces"),
  ([option, remedy]) => {
    const script = `mount -t tmpfs -o ${option} none "$NORNICDB_DATA_DIR" && exec "$0" "$1" doctor`;
    const env = {
      ...process.env,
      NORNICDB_DATA_DIR: testDirectory(),
      NORNICDB_HTTP_ENABLED: "false",
      NORNICDB_BOLT_ENABLED: "false",
    };
    const args = ["--mount", "--net", "sh", "-c", script, process.execPath, NORNICCTL];
    const { stdout } = spawnSync("unshare", args, { env, encoding: "utf8" });
    expect(stdout).toMatch(remedy);
    expect(stdout).not.toContain("permission");
  },
);
