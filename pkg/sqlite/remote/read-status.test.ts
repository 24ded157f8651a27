import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { LeaseMirror } from "../../replication/driver/lease-mirror.ts";
import {
  type GrantorDeps,
  ReadLease,
  ReadLeaseGrantor,
} from "../../replication/driver/read-lease.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { ReadStatus, StatusView } from "./read-status.ts";

/** A leader at entry 5, and the view of another process that has passed a barrier at time 0. */
function leader() {
  const dataDir = mkdtempSync(path.join(tmpdir(), "read-status-"));
  mkdirSync(path.join(dataDir, "local"));
  const status = new ReadStatus(dataDir, 7);
  const mirror = new LeaseMirror(nodeFileSystem(), dataDir);
  const view = new StatusView(dataDir);
  onTestFinished(() => {
    for (const one of [status, mirror, view]) one.close();
    rmSync(dataDir, { recursive: true });
  });
  const node = { term: 2, commitIndex: 5, lastIndex: 5, applied: 5, leads: true };
  const grantor = new ReadLeaseGrantor({
    isReadable: () => node.leads,
    isLocallyReadable: () => true,
    view: () => node,
    applied: () => ({ term: 2, index: node.applied }),
    mirror: (value) => mirror.publish(value),
  } as GrantorDeps);
  new ReadLease(grantor.memory).requestMirror();
  status.issue();
  view.accept({ grant: grantor.grant(), leftMs: 20 }, 0);
  const mayReadAfter = (change: Partial<typeof node>) => {
    Object.assign(node, change);
    grantor.check();
    return view.hasLease(1);
  };
  return { status, view, grantor, mayReadAfter };
}

it("DR-18 another process reads at LEADER only while every committed entry is applied", () => {
  const { view, mayReadAfter } = leader();
  const changes = [{ lastIndex: 6 }, { commitIndex: 6 }, { applied: 6 }];
  expect(changes.map(mayReadAfter)).toEqual([true, false, true]);
  expect([view.hasLease(19), view.hasLease(20)]).toEqual([true, false]);
});

it("DR-18 a revocation reaches another process at once, and a new grant does not undo it", () => {
  const { grantor, mayReadAfter } = leader();
  expect([mayReadAfter({ leads: false }), mayReadAfter({ leads: true })]).toEqual([false, false]);
  grantor.grant();
  expect(mayReadAfter({})).toBe(false);
});

it("a permit changes with the file, and a read at ONE expires without the node", () => {
  const { status, view } = leader();
  const permit = view.acquire();
  status.issue();
  expect(view.isValid(permit)).toBe(true);
  status.revoke();
  expect([view.acquire(), view.isValid(permit)]).toEqual([undefined, false]);
  status.issue();
  expect(view.acquire()).toBe(permit + 1n);
  expect(view.hasAppliedWrites(1)).toBe(false);
  status.publishApplied(true);
  expect([view.hasAppliedWrites(19), view.hasAppliedWrites(20)]).toEqual([true, false]);
});
