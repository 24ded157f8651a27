import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { silentLogger } from "../../runtime/index.ts";
import { nodeFileSystem, systemRandom, systemTimers } from "../../runtime/node/index.ts";
import { SnapshotTransfers } from "./transfers.ts";

it("RA-21 retains the log while a snapshot is still being created, and releases it after a failure", async () => {
  const directory = mkdtempSync(path.join(tmpdir(), "transfers-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const creation = Promise.withResolvers<never>();
  let index = 100;
  const host = { term: () => 1, applied: () => ({ index, term: 1 }), connection: () => ({}) };
  const deps = {
    nodeId: "a",
    directory,
    stateMachine: { snapshot: () => creation.promise },
    fileSystem: nodeFileSystem(),
    timers: systemTimers,
    random: systemRandom,
    logger: silentLogger,
  };
  const transfers = new (class extends SnapshotTransfers {
    constructor() {
      super(deps as never, host as never);
    }
    onReceived = () => {};
    forced = () => ({ term: 1 as never, force: false, configAt: () => null });
    send = () => this.transfer("b" as never, this.forced());
  })();
  await transfers.open();

  const sent = transfers.send();
  index = 50_000;
  expect(transfers.neededAfter()).toBe(100);
  creation.reject(new Error("no space"));
  expect(await sent).toMatchObject({ kind: "failed" });
  expect(transfers.neededAfter()).toBeNull();
  await transfers.close();
});
