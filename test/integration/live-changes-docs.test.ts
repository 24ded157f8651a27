import { afterAll, beforeAll, describe, it } from "vitest";
import { KINDS, LiveChanges } from "../harness/live-changes.js";
import { requires } from "../harness/prerequisites.js";

describe.each(KINDS)(
  "docs/operations/security.md: in $name, under writes,",
  requires("curl", "openssl"),
  (kind) => {
    const changes = new LiveChanges(kind);
    beforeAll(() => changes.open(1));
    afterAll(() => changes[Symbol.asyncDispose]());

    it.each(changes.steps)(
      "TR-49 CF-24 the commands of line %i let writes go on",
      async (_, step) => {
        await changes.follow(step);
      },
    );

    it("the old secret, certificate and token open nothing any more", async () => {
      await changes.expectOldRefused();
    });
  },
);
