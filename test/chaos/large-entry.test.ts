import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { bundleUrl } from "../harness/nornicd.ts";
import { Members } from "./support/members.ts";

const support = (name: string) => fileURLToPath(new URL(`./support/${name}`, import.meta.url));
/** The limit of a command, less its envelope. */
const BYTES = 16 * 1024 * 1024 - 16 * 1024;
/** Half of the shortest election timeout, which leaves time for other threads on the same cores. */
const BLOCKED_CPU_MS_MAX = 500;
/** An election that the entry has caused begins within this time. */
const ELECTION_MS = 1_500;

describe.each(["raft", "ha_standby"] as const)("in %s at default timings", (mode) => {
  it.each(["sqlite", "state machine", "graph"])(
    "an entry of 16 MiB causes no election: %s",
    async (kind) => {
      const members = await Members.of(mode, [
        ...["--require", support("blocking-probe.cjs"), support("large-entry-member.mjs")],
        ...[bundleUrl(kind === "sqlite" ? "sqlite" : "index"), kind],
      ]);
      const { ids } = members;
      for (const id of ids) members.start(id);
      await members.call(await members.leader(), "put", { id: "small", bytes: 4 });
      const leader = await members.leader();
      const before = await members.call(leader, "health");
      for (const id of ids) await members.call(id, "blocks");

      for (const through of [leader, members.others(leader)[0]]) {
        const hash = await members.call(through, "put", { id: through, bytes: BYTES });
        expect(hash).toEqual(expect.any(String));
        for (const id of ids) expect(await members.call(id, "get", { id: through })).toBe(hash);
      }
      await sleep(ELECTION_MS);

      const blocks = await Promise.all(ids.map((id) => members.call(id, "blocks")));
      for (const ofNode of blocks) expect(ofNode.length).toBeGreaterThan(0);
      const longest = (field: string) =>
        Math.round(Math.max(...blocks.flat().map((one) => one[field])));
      console.log(
        `${mode}, ${kind}: a replication thread was blocked for at most ${longest("cpuMs")} ms of CPU time, and ${longest("elapsedMs")} ms of elapsed time`,
      );
      expect(longest("cpuMs")).toBeLessThan(BLOCKED_CPU_MS_MAX);
      for (const id of ids)
        expect(await members.call(id, "health")).toMatchObject({ term: before.term });
    },
  );
});
