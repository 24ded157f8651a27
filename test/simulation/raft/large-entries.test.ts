import { expect, it } from "vitest";
import type { ReplicationError } from "../../../pkg/replication/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import type { Machine } from "./machine.ts";
import { Script, stateOf } from "./script.ts";

it.each([
  { bytes: 1 << 20, outcome: "applied" },
  { bytes: 1_000, outcome: "COMMIT_UNKNOWN" },
])(
  "DR-19 on every node, a write behind a slow entry of $bytes bytes ends as $outcome",
  async ({ bytes, outcome }) => {
    const script = new Script({ segmentBytesMax: 4 << 20 });
    const { leader } = await script.start();
    const write = ({ process, id }: Machine, ballast = "") =>
      process!.client
        .apply(encodeOperations([{ op: "put_node", id, properties: { ballast } }]))
        .then(
          () => "applied",
          (error: ReplicationError) => error.code,
        );
    const last = stateOf(leader)!.log.last;
    for (const node of script.nodes) node.hold("slow entry");
    void write(leader, "x".repeat(bytes));
    await script.until("every node appends the entry", () =>
      script.nodes.every((node) => stateOf(node)!.log.last > last),
    );
    const small = Promise.all(script.nodes.map((node) => write(node)));
    // The default timeout is four election timeouts.
    await script.elections(6);
    for (const node of script.nodes) node.release("slow entry");
    expect(await script.ended(small)).toEqual([outcome, outcome, outcome]);
  },
);
