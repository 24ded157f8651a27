import { expect, test } from "vitest";
import { AP, EU, US } from "../../../test/support/cores/multi-region.ts";
import { settle, VirtualTime } from "../../../test/support/index.ts";
import type { FormatInfo, PeerConnection, PeerMessage } from "../ports/index.ts";
import { RegionLinks } from "./links.ts";
import { RegionFormats } from "./region-formats.ts";
import { toResponseFrame } from "./wire/index.ts";

const MESSAGE = { from: EU, contains: new Map(), runs: [] };
const TAKEN = toResponseFrame({ kind: "accepted", have: new Map(), learned: true });

/** Links to `us` at two addresses, with a stubbed response per address. */
function open(answers: (address: string) => Promise<PeerMessage>, level = 1) {
  const time = new VirtualTime();
  const events: string[] = [];
  const connect = ({ address }: { readonly address: string }): PeerConnection => {
    events.push(`dial ${address}`);
    return {
      address,
      isConnected: () => true,
      call: () => answers(address),
      close: async () => void events.push(`close ${address}`),
    };
  };
  const formats = new RegionFormats(() => ({ level, newest: level }));
  const links = new RegionLinks({
    transport: { connect },
    remotes: new Map([[US, ["a:1", "b:1"]]]),
    callTimeoutMs: 1_000,
    clock: time,
    timers: time,
    metadata: () => ({}),
    formats,
  });
  return { links, formats, events, time };
}

test("MR-44 a connection is dialled on the first send, and again after a disconnect", async () => {
  const { links, events } = open(async () => TAKEN);
  expect([links.addressOf(US), links.isConnected(US), events]).toEqual(["a:1", false, []]);
  await links.call(US, MESSAGE);
  await links.call(US, MESSAGE);
  links.disconnect();
  expect(events).toEqual(["dial a:1", "close a:1"]);
  await links.call(US, MESSAGE);
  expect(events.at(-1)).toBe("dial a:1");
  await expect(links.call(AP, MESSAGE)).rejects.toThrow(/no address of region ap/);
});

test("MR-44 an unresponsive address is skipped once, however many sends failed", async () => {
  const { links } = open(async (address) => {
    if (address === "a:1") throw new Error("gone");
    return TAKEN;
  });
  const both = [links.call(US, MESSAGE), links.call(US, MESSAGE)];
  for (const sent of both) {
    await expect(sent).rejects.toThrow("gone");
    links.retarget(US, null);
  }
  expect(links.addressOf(US)).toBe("b:1");
  expect((await links.call(US, MESSAGE)).answer).toMatchObject({ kind: "accepted" });
});

test("MR-44 a redirect is followed even to an unconfigured address", async () => {
  const { links, events } = open(async () => TAKEN);
  await links.call(US, MESSAGE);
  links.retarget(US, "leader:1");
  await links.call(US, MESSAGE);
  expect(events).toEqual(["dial a:1", "close a:1", "dial leader:1"]);
  links.retarget(US, null);
  expect(links.addressOf(US)).toBe("b:1");
});

test("a probe retries for the region's leader until its timeout", async () => {
  const asked: string[] = [];
  const { links, time } = open(async (address) => {
    asked.push(address);
    if (address === "a:1") throw new Error("gone");
    return toResponseFrame({ kind: "not_leader", leader: "a:1" });
  });
  const answer = time.run(links.probe(US, MESSAGE), { ticksMax: 1_000 });
  await expect(answer).rejects.toThrow(/gone|not_leader/);
  await settle();
  expect(asked.slice(0, 3)).toEqual(["a:1", "b:1", "a:1"]);
  expect(time.monotonicMs()).toBeLessThan(5_000);
});

test("MR-54 a region at a lower format level gets probes but no changes until it upgrades", async () => {
  let said: FormatInfo | undefined;
  const have = new Map();
  const answer = async () => toResponseFrame({ kind: "accepted", have, learned: true }, said);
  const { links, formats, events } = open(answer, 2);
  const changes = { ...MESSAGE, runs: [{ origin: EU, firstSeq: 1, texts: ["{}"] }] };
  await links.call(US, MESSAGE);
  expect((await links.call(US, changes)).answer).toEqual({ kind: "failed" });
  expect(formats.held(US)).toMatch(/^its format level is 1, here it is 2/);
  expect(events).toEqual(["dial a:1"]);
  expect(await links.survey(US, MESSAGE, { timeoutMs: 1, isStreaming: () => false })).toEqual({
    level: 1,
    newest: 1,
  });
  said = { level: 2, newest: 2 };
  await links.call(US, MESSAGE);
  expect((await links.call(US, changes)).answer).toMatchObject({ kind: "accepted" });
});

test("MR-54 a format survey that times out does not close a streaming link", async () => {
  const { links, events } = open(async () => {
    throw new Error("no answer yet");
  });
  const slow = links.survey(US, MESSAGE, { timeoutMs: 1, isStreaming: () => true });
  await expect(slow).rejects.toThrow("no answer yet");
  expect(events).toEqual(["dial a:1"]);
  const gone = links.survey(US, MESSAGE, { timeoutMs: 1, isStreaming: () => false });
  await expect(gone).rejects.toThrow("no answer yet");
  expect(events).toEqual(["dial a:1", "close a:1", "dial b:1", "close b:1"]);
});
