import { expect, it, onTestFinished, vi } from "vitest";
import { GRANT_MS } from "../../../pkg/replication/driver/read-lease.ts";
import { HistoryGate, isWriter } from "../../../pkg/replication/history/gate.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

it.each(["raft", "ha_standby"] as const)(
  "HI-15 in %s, a leader that refuses its own clients refuses forwarded writes and reads",
  async (mode) => {
    onTestFinished(() => void vi.restoreAllMocks());
    const bind = vi.spyOn(HistoryGate.prototype, "bind");
    const cluster = await SqliteCluster.start(mode, "CREATE TABLE t (n)");
    const { leader, follower } = cluster;
    const gate = bind.mock.contexts[bind.mock.calls.findIndex(([host]) => isWriter(host.view()))];
    vi.spyOn(gate, "isIsolated", "get").mockReturnValue(true);
    const conflict = { peer: "other", kind: "foreign", peerLeads: true };
    vi.spyOn(gate, "conflicts", "get").mockReturnValue([conflict]);
    await cluster.time.advance(GRANT_MS);

    for (const member of [leader, follower])
      for (const sql of ["INSERT INTO t VALUES (1)", "SELECT n FROM t"])
        await expect(
          cluster.run(member.connect({ read: { level: "LEADER" } }).execute(sql)),
        ).rejects.toMatchObject({
          code: "NO_LEADER",
        });

    vi.restoreAllMocks();
    await cluster.run(follower.execute("INSERT INTO t VALUES (2)"));
    expect(await cluster.rows("SELECT n FROM t")).toEqual([[2n]]);
  },
);
