import { afterAll, beforeAll, describe, it } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import { DISTINCT_KINDS, KINDS, LiveChanges } from "../harness/runbooks/live-changes.ts";
import { repeated } from "../support/lane-sampling.ts";

describe.each(repeated(DISTINCT_KINDS, KINDS))(
  "docs/operations/security.md: in $name, under writes,",
  requires("curl", "openssl"),
  (kind) => {
    const changes = new LiveChanges(kind);
    beforeAll(() => changes.open(1));
    afterAll(() => changes[Symbol.asyncDispose]());

    it.each(changes.steps)(
      "TR-49 CF-24 the commands at line %i do not interrupt writes",
      async (_, step) => {
        await changes.follow(step);
      },
    );

    it("rejects the old secret, certificate and token", async () => {
      await changes.expectOldRefused();
    });
  },
);
