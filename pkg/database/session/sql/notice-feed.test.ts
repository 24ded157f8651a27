import { expect, it } from "vitest";
import { settle, VirtualTime } from "../../../../test/support/index.ts";
import { createTestService } from "../../../../test/support/service.ts";
import { systemRandom } from "../../../runtime/node/index.ts";
import { encodeOperations } from "../../../storage/index.ts";
import type { Health } from "../../service/index.ts";
import { SQL_LIMITS } from "./limits.ts";
import { NoticeFeed } from "./notice-feed.ts";

const CHANNELS = new Set(["x"]);
const notice = (payload: string) => ({ channel: "x", payload, processId: 1 });

/** The change stream retains only two entries. */
async function listening() {
  const time = new VirtualTime();
  const parts = { clock: time, timers: time };
  const { service, replicator } = createTestService(
    { ...parts, random: systemRandom },
    { rememberedRequestsMax: 2 },
  );
  const put = (id: string) => replicator.apply(encodeOperations([{ op: "put_node", id }]));
  await put("first");
  const feed = new NoticeFeed(service);
  let woken = 0;
  const listener = feed.listener(() => {
    woken += 1;
  });
  await listener.listen(CHANNELS);
  return { time, service, put, feed, listener, woken: () => woken };
}

it("PW-24 reports to a listener that it has missed changes", async () => {
  const { time, put, listener, woken } = await listening();
  await put("a");
  await time.advance(50);
  expect([listener.lost, listener.reached]).toEqual([undefined, 2]);
  const before = woken();
  for (const id of ["b", "c", "d", "e"]) await put(id);
  await time.advance(50);
  expect(listener.lost).toContain("no longer retained");
  expect(woken()).toBe(before + 1);
});

it("PW-24 reports a queue overflow to a slow listener, without affecting the others", async () => {
  const { time, put, feed, listener } = await listening();
  const other = feed.listener(() => {});
  await other.listen(CHANNELS);
  const long = "x".repeat(7_999);
  for (let sent = 0; sent * long.length < SQL_LIMITS.noticeBytesMax; sent += 1)
    listener.hear(notice(long), 2);
  expect(listener.lost).toContain("transaction");
  await put("a");
  await time.advance(50);
  expect([other.lost, other.reached]).toEqual([undefined, 2]);
});

it("PW-24 a listener receives only its channels, from LISTEN until it disconnects", async () => {
  const { service, listener } = await listening();
  listener.hear(notice("a"), 1);
  expect(listener.take()).toEqual([]);
  listener.hear(notice("b"), 2);
  listener.hear({ ...notice("c"), channel: "y" }, 2);
  expect(listener.take()).toEqual([notice("b")]);
  listener.close();
  await settle();
  service.close();
  await settle();
  expect(listener.lost).toBeUndefined();
});

it("PW-24 a listener on a lagging node receives no notification sent before LISTEN", async () => {
  const { service } = await listening();
  const replaying = {
    appliedIndex: 1,
    lagEntries: 4,
    catchingUp: "catching up",
  } as Partial<Health>;
  const listener = new NoticeFeed({
    changes: (request) => service.changes(request),
    walPosition: () => service.walPosition(),
    health: async () => ({ ...(await service.health()), ...replaying }),
  }).listener(() => {});
  await listener.listen(CHANNELS);
  listener.hear(notice("old"), 5);
  listener.hear(notice("new"), 6);
  expect(listener.take()).toEqual([notice("new")]);
});
