import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../test/support/index.ts";
import type { JsonValue } from "../base/index.ts";
import type { ReplicatorEvent } from "../replication/index.ts";
import { FrontEndAddresses } from "./front-end-addresses.ts";

const REFRESH_MS = 5_000;

/** Starts a cache on a stub replicator that responds with the argument's current `now`. */
async function started(response: { now: Record<string, JsonValue> }) {
  const time = new VirtualTime();
  const replicator = { onEvent: () => () => {}, order: async () => response.now };
  const addresses = new FrontEndAddresses(replicator, time);
  addresses.start({ http: "http://n1:7474", bolt: null });
  await time.advance(0);
  return { time, addresses };
}

describe("client addresses of members", () => {
  it("refreshes an address, and drops it 30 s after its member last responded (FC-151)", async () => {
    const response = { now: { n2: { http: "http://n2:1" } } as Record<string, JsonValue> };
    const { time, addresses } = await started(response);
    expect(addresses.of("n2")).toBe("http://n2:1");
    response.now = { n2: { http: "http://n2:2" } };
    await time.advance(REFRESH_MS);
    expect(addresses.of("n2")).toBe("http://n2:2");
    response.now = {};
    await time.advance(5 * REFRESH_MS);
    expect(addresses.of("n2")).toBe("http://n2:2");
    await time.advance(REFRESH_MS);
    expect(addresses.of("n2")).toBeUndefined();
    expect(addresses.lastOf("n2")).toBe("http://n2:2");
    addresses.close();
  });

  it("does not redirect to a member that has disabled HTTP", async () => {
    const response = { now: { n2: { http: "http://n2:1" } } as Record<string, JsonValue> };
    const { time, addresses } = await started(response);
    response.now = { n2: {} };
    await time.advance(REFRESH_MS);
    expect(addresses.of("n2")).toBeUndefined();
    addresses.close();
  });

  it("refreshes on a lookup of an unknown member, but not of one without HTTP", async () => {
    const response = { now: { n2: {}, n3: { http: null } } as Record<string, JsonValue> };
    const { addresses } = await started(response);
    expect(addresses.of("n2")).toBeUndefined();
    response.now = { n2: { http: "http://n2:1" }, n3: { http: "http://n3:1" } };
    expect(await addresses.find("n3")).toBeUndefined();
    expect(await addresses.find("n2")).toBe("http://n2:1");
    addresses.close();
  });

  it("refreshes after every leader change, because the leader may have restarted on another port", async () => {
    let tell: (event: ReplicatorEvent) => void = () => {};
    let now: JsonValue = { n2: { http: "http://n2:1" } };
    const onEvent = (listener: (event: ReplicatorEvent) => void) => {
      tell = listener;
      return () => {};
    };
    const addresses = new FrontEndAddresses({ onEvent, order: async () => now }, new VirtualTime());
    addresses.start({ http: "http://n1:7474", bolt: null });
    expect(await addresses.find("n2")).toBe("http://n2:1");
    now = { n2: { http: "http://n2:2" } };
    tell({ kind: "leader", leaderId: "n2" } as ReplicatorEvent);
    await expect.poll(() => addresses.of("n2")).toBe("http://n2:2");
    addresses.close();
  });

  it("retries with backoff while a new leader is still starting", async () => {
    const time = new VirtualTime();
    let tell: (event: ReplicatorEvent) => void = () => {};
    let now: JsonValue = {};
    let requests = 0;
    const order = async () => {
      requests += 1;
      return now;
    };
    const onEvent = (listener: (event: ReplicatorEvent) => void) => {
      tell = listener;
      return () => {};
    };
    const addresses = new FrontEndAddresses({ onEvent, order }, time);
    addresses.start({ http: "http://n1:7474", bolt: null });
    now = { n2: {} };
    tell({ kind: "leader", leaderId: "n2" } as ReplicatorEvent);
    await time.advance(200);
    expect(addresses.of("n2")).toBeUndefined();
    now = { n2: { http: "http://n2:1" } };
    await time.advance(400);
    expect(addresses.of("n2")).toBe("http://n2:1");
    now = { n2: {} };
    requests = 0;
    await time.advance(20 * REFRESH_MS);
    expect(requests).toBeLessThan(30);
    addresses.close();
  });

  it("a lookup waits only briefly for an unresponsive member", async () => {
    const time = new VirtualTime();
    const order = () => new Promise<JsonValue>(() => {});
    const addresses = new FrontEndAddresses({ onEvent: () => () => {}, order }, time);
    addresses.start({ http: "http://n1:7474", bolt: null });
    const found = addresses.find("n2");
    await time.advance(500);
    expect(await found).toBeUndefined();
    addresses.close();
  });

  it("a lookup during a refresh triggers another refresh", async () => {
    const resolvers: ((response: JsonValue) => void)[] = [];
    const order = () => new Promise<JsonValue>((settle) => void resolvers.push(settle));
    const addresses = new FrontEndAddresses({ onEvent: () => () => {}, order }, new VirtualTime());
    addresses.start({ http: "http://n1:7474", bolt: null });
    const found = addresses.find("n2");
    resolvers[0]?.({ n2: {} });
    await expect.poll(() => resolvers.length).toBe(2);
    resolvers[1]?.({ n2: { http: "http://n2:1" } });
    expect(await found).toBe("http://n2:1");
    addresses.close();
  });
});
