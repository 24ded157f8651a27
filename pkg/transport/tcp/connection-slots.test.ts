import { describe, expect, it } from "vitest";
import { parseNodeId } from "../../base/index.ts";
import { ConnectionSlots, type SlotLink } from "./connection-slots.ts";
import type { LaneName, Session } from "./handshake.ts";

function link(): SlotLink & { readonly closed: boolean } {
  const listeners: (() => void)[] = [];
  const made = {
    closed: false,
    whenClosed: (run: () => void) => void listeners.push(run),
    close: () => {
      made.closed = true;
      for (const run of listeners.splice(0)) run();
    },
  };
  return made;
}

function claim(
  instance: string,
  lane: LaneName = "normal",
  cluster = "c",
): Omit<Session, "ciphers"> {
  return { peer: parseNodeId("a") as Session["peer"], cluster, lane, instance };
}

describe("connection slots", () => {
  it("keeps the newest link per peer and lane, and closes the older (FC-134)", () => {
    const slots = new ConnectionSlots();
    const [first, second, urgent] = [link(), link(), link()];
    expect(slots.claim(claim("1"), first)).toBe(true);
    expect(slots.claim(claim("1", "urgent"), urgent)).toBe(true);
    expect(slots.claim(claim("1"), second)).toBe(true);
    expect([first.closed, second.closed, urgent.closed]).toEqual([true, false, false]);
  });

  it("TR-36 a displaced process regains its slot only after the other disconnects", () => {
    const slots = new ConnectionSlots();
    const [first, second, third] = [link(), link(), link()];
    slots.claim(claim("old"), first);
    slots.claim(claim("new"), second);
    expect(slots.claim(claim("old"), third)).toBe(false);
    expect(second.closed).toBe(false);
    second.close("gone");
    expect(slots.claim(claim("old"), third)).toBe(true);
    expect(slots.claim(claim("new"), link())).toBe(true);
  });

  it("nodes with the same id in different clusters do not displace each other", () => {
    const slots = new ConnectionSlots();
    const [first, second] = [link(), link()];
    expect(slots.claim(claim("1", "normal", "x"), first)).toBe(true);
    expect(slots.claim(claim("2", "normal", "y"), second)).toBe(true);
    expect(first.closed).toBe(false);
  });

  it("TR-36 keeps only the last of three processes with the same id", () => {
    const slots = new ConnectionSlots();
    const links = [link(), link(), link()];
    for (const [i, made] of links.entries()) slots.claim(claim(`${i}`), made);
    expect(slots.claim(claim("0"), link())).toBe(false);
    expect(slots.claim(claim("1"), link())).toBe(false);
    expect(slots.claim(claim("2"), link())).toBe(true);
    expect(links.map((l) => l.closed)).toEqual([true, true, true]);
  });

  it("TR-36 the list of displaced processes is bounded", () => {
    const slots = new ConnectionSlots();
    for (let n = 0; n < 100; n++) expect(slots.claim(claim(`${n}`), link())).toBe(true);
    expect(slots.claim(claim("98"), link())).toBe(false);
    expect(slots.claim(claim("0"), link())).toBe(true);
  });
});
