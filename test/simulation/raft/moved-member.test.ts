import { expect, it } from "vitest";
import { ConfiguredNodes } from "./configured-nodes.ts";

const THREE = ["n1", "n2", "n3"];
const SETTINGS = { RAFT_BOOTSTRAP: "once", RAFT_PEERS: "n1:n1:7688,n2:n2:7688,n3:n3:7688" };

// Without a leader the addresses alternate every 2 s, so the outages end on either address.
it.each([2_000, 4_000])(
  "a moved member is dialled at its address in the log after an outage of %i ms",
  async (outageMs) => {
    const nodes = new ConfiguredNodes();
    const moved = { BIND_ADDR: "n3:7699" };
    await nodes.start(THREE, SETTINGS);
    await nodes.write("first");
    nodes.kill("n3");
    await nodes.start(["n3"], moved);
    await nodes.time.advance(8_000);
    nodes.kill("n2", "n3");
    await nodes.time.advance(outageMs);
    await nodes.start(["n2"], SETTINGS);
    await nodes.write("second");
    await nodes.start(["n3"], moved);
    await nodes.time.advance(6_000);
    for (const host of ["n1", "n2"]) {
      const { peers } = await nodes.health(host);
      const n3 = peers.find(({ id }) => id === "n3");
      expect(n3, host).toMatchObject({ address: "n3:7699", healthy: true });
    }
    expect(await nodes.has("n3", "second")).toBe(true);
  },
);
