import { it } from "vitest";
import { requires } from "../../harness/prerequisites.ts";
import { checkOrms, ORMS, ormProject } from "../../support/sqlite/orm-clients.ts";

it("after a held lock or a lost leader, each ORM's next call works", requires("node-sqlite3"), () =>
  // test/chaos/orm-clients.test.ts installs Prisma.
  checkOrms(
    ormProject(),
    ORMS.filter((name) => !name.startsWith("Prisma")),
  ),
);
