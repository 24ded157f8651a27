import { expect, it } from "vitest";
import type { NodeId } from "../base/index.js";
import { type Account, toAccounts } from "./accounts.js";
import { ReplicationError } from "./errors.js";

it("reports a member without diagnostics as unreachable or as an older version", () => {
  const account = { failovers: [] } as unknown as Account;
  const refused = new ReplicationError("CONFLICT", 'mode raft has no "account"');
  const silent = new ReplicationError("COMMIT_UNKNOWN", "n3 did not answer: it is away");
  const told = toAccounts("n1" as NodeId, account, [
    { node: "n2" as NodeId, answer: refused },
    { node: "n3" as NodeId, answer: silent },
  ]);
  expect(told).toEqual({ n1: account, n2: { older: true }, n3: { silent: silent.message } });
});
