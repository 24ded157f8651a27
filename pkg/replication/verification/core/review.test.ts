import { expect, it } from "vitest";
import type { NodeId } from "../../../base/index.ts";
import { judge } from "./judge.ts";
import { VERIFY_LIMITS } from "./limits.ts";
import { review } from "./review.ts";

/** Each replica is `engine:content:last acknowledged index`. */
it.each([
  { replicas: "new:1:9 old:2:0 old:2:0", replaced: "bc", spared: "" },
  { replicas: "new:1:9 old:2:5 old:2:0", replaced: "bc", spared: "" },
  { replicas: "new:1:5 old:2:9 old:2:0", replaced: "a", spared: "" },
  { replicas: "new:1:5 old:2:9", replaced: "a", spared: "" },
  { replicas: "new:1:9 new:2:0 old:2:0", replaced: "", spared: "a" },
  { replicas: "new:1:9 :2:0 :2:0", replaced: "", spared: "a" },
])("VF-23 judges $replicas", ({ replicas, ...expected }) => {
  const nodes = replicas.split(" ").map((text, at) => {
    const [engine, content, last] = text.split(":");
    const stored = new Array<number>(VERIFY_LIMITS.shards).fill(Number(content));
    const evidence = {
      hasAcknowledged: last !== "0",
      acknowledged: last === "0" ? [] : [Number(last), Number(last)],
      rejected: [],
      hasReplayed: false,
      awaitsVersion: false,
      ...(engine && { engine }),
    };
    return { node: "abc"[at] as NodeId, isVoter: true, incremental: stored, stored, evidence };
  });
  const { verdict, spared } = review(judge(nodes.length, nodes), nodes);
  const replaced = [...verdict.differing.keys()].filter((node) => !spared.includes(node));
  expect({ replaced: replaced.join(""), spared: spared.join("") }).toEqual(expected);
});
