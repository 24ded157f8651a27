import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { it, onTestFinished } from "vitest";
import { MODES } from "../../../pkg/replication/replicator.ts";
import { NORNICD, ROOT } from "../../harness/nornicd.ts";

const { tryFrontEnd }: { tryFrontEnd(mode: string, options: object): Promise<void> } = await import(
  new URL("../../../tools/try-front-end.mjs", import.meta.url).href
);

it.each(MODES)(
  "the example front end keeps every acknowledged write when its leader is killed: %s",
  async (mode) => {
    const folder = mkdtempSync(path.join(tmpdir(), "front-end-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const program = path.join(ROOT, "examples/front-end/server.mjs");
    await tryFrontEnd(mode, { program, nornicd: NORNICD, folder });
  },
);
