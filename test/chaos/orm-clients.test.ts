/** Checks Prisma's row in docs/guides/failover.md. `PRISMA_DIR` names an existing installation. */

import { execFileSync } from "node:child_process";
import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { it } from "vitest";
import { ROOT } from "../harness/nornicd.ts";
import { scratchDirectory } from "../support/sqlite/cluster.ts";
import { checkOrms, ormProject } from "../support/sqlite/orm-clients.ts";

const PACKAGES = ["prisma", "@prisma/client", "@prisma/adapter-better-sqlite3"];
const SCHEMA = `generator client {
  provider = "prisma-client-js"
  output = "./generated"
}
datasource db {
  provider = "sqlite"
}
model t {
  v String @id
}`;

function install(): string {
  const prefix = scratchDirectory();
  const flags = ["--no-audit", "--ignore-scripts", "--prefer-offline", "--silent"];
  const versions = PACKAGES.map((name) => `${name}@7.10.1`);
  execFileSync("npm", ["install", ...flags, "--prefix", prefix, ...versions]);
  // Its own copy of the driver has not been compiled.
  const driver = "node_modules/better-sqlite3";
  rmSync(path.join(prefix, driver), { recursive: true });
  symlinkSync(path.join(ROOT, driver), path.join(prefix, driver));
  return prefix;
}

it("after a held lock or a lost leader, Prisma's next call works", async () => {
  const modules = path.join(process.env.PRISMA_DIR ?? install(), "node_modules");
  const cwd = ormProject();
  for (const name of ["prisma", "@prisma"])
    symlinkSync(path.join(modules, name), path.join(cwd, "node_modules", name));
  writeFileSync(path.join(cwd, "schema.prisma"), SCHEMA);
  // Without these, Prisma downloads an engine that it does not need here, and reports its use.
  const offline = { PRISMA_SCHEMA_ENGINE_BINARY: "/bin/true", CHECKPOINT_DISABLE: "1" };
  execFileSync(process.execPath, [path.join(modules, "prisma/build/index.js"), "generate"], {
    cwd,
    env: { ...process.env, ...offline },
  });
  await checkOrms(cwd, ["Prisma 7"]);
});
