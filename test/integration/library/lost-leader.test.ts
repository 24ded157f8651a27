import { writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { Members } from "../../chaos/support/members.ts";
import { testDirectory } from "../../harness/access.ts";
import { bundleUrl } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";

const SERVE = new URL("../../chaos/support/member-program.mjs", import.meta.url).href;
const PROGRAM = `import { openStateMachine } from "${bundleUrl("index")}";
  import { logger, serve } from "${SERVE}";
  import { check } from "./rules.mjs";
  const node = await openStateMachine({
    initial: () => ({ keys: [] }),
    apply({ keys }, { key, killed }) {
      if (killed === process.pid) process.kill(killed, "SIGKILL");
      check(key);
      return keys.push(key);
    },
  }, { env: process.env, logger });
  serve(node, {
    apply: ({ key, dies }) => node.apply({ key, killed: dies ? process.pid : 0 }),
    keys: () => node.read(({ keys }) => keys),
    lead: () => node.replicator.order("transfer leadership", { target: "a" }),
  });`;
const rulesOf = (refused: string[]) =>
  `export function check(key) { if (${JSON.stringify(refused)}.includes(key)) throw new TypeError("a bug"); }`;

it("SM-24 without a release id, survivors drop only a command that the lost leader cannot have acknowledged", async () => {
  const directory = testDirectory();
  writeFileSync(`${directory}/app.mjs`, PROGRAM);
  const members = await Members.of("raft", [`${directory}/app.mjs`]);
  const start = async (refused: string[], ids: string[]) => {
    writeFileSync(`${directory}/rules.mjs`, rulesOf(refused));
    for (const id of ids) members.start(id);
    for (const id of ids)
      await until(`${id} is open`, async () => (await members.call(id, "health")).nodeId, 1_200);
  };
  const leadAtA = async () => {
    const leader = await members.leader();
    if (leader !== "a") await members.call(leader, "lead");
    expect(await members.leader()).toBe("a");
  };
  await start(["bad"], ["a", "b", "c"]);
  await leadAtA();
  await members.call("a", "apply", { key: "first" });
  await members.call("a", "apply", { key: "bad", dies: true });
  const successor = await members.leader(["b", "c"]);
  expect(await members.call(successor, "apply", { key: "second" })).toMatchObject({ result: 2 });
  expect(members.count("command_failed")).toBeGreaterThan(0);

  await start([], ["a"]);
  await leadAtA();
  expect(await members.call("a", "apply", { key: "bad" })).toMatchObject({ result: 3 });
  await members.stop("a", "SIGKILL");
  const problemOf = async () => (await members.call("b", "health")).problems?.[0]?.code;
  await until("the survivors wait", async () => (await problemOf()) === "command_undecided");
  await start([], ["a"]);
  await members.leader();
  expect(await members.call("b", "keys")).toEqual(["first", "second", "bad"]);
});
