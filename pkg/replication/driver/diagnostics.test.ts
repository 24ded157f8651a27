import { expect, it } from "vitest";
import type { NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { type NodeDiagnostics, toClusterDiagnostics } from "./diagnostics.ts";

it("reports a member without diagnostics as unreachable", () => {
  const diagnostics = { failovers: [] } as unknown as NodeDiagnostics;
  const silent = new ReplicationError("COMMIT_UNKNOWN", "n3 did not answer: it is away");
  const reported = toClusterDiagnostics("n1" as NodeId, diagnostics, [
    { node: "n3" as NodeId, response: silent },
  ]);
  expect(reported).toEqual({
    n1: diagnostics,
    n3: { silent: silent.message },
  });
});
