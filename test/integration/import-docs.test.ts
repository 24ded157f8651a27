import { it } from "vitest";
import { installPrograms, Runbook } from "../harness/runbooks/runbook.ts";
import { TransferNode } from "../harness/transfer.ts";

const node = new TransferNode();

it("the commands of the import guide print the output shown", async () => {
  installPrograms(node.file("bin"));
  const environment = { NORNICDB_ENDPOINT: node.graph.httpUrl as string };
  const page = new Runbook("docs/database/import.md", {
    cwd: node.file(""),
    shells: () => [{ environment }],
  });
  for (const [, step] of page.steps()) await page.follow(step);
});
