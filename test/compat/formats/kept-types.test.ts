import { expect, it } from "vitest";
import { openSqliteStorage } from "../../../pkg/api/storage.ts";
import { encodePackedOperations, encodeValidated } from "../../../pkg/storage/graph/commands.ts";
import { expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

const put = (properties) => [{ op: "put_node", id: "a", properties }];
const TYPED = put({
  day: { $date: "2026-01-31" },
  list: [{ $float: 1 }, { $int: "9007199254740993" }],
});
const SHOWN = put({ day: "2026-01-31", list: ["9007199254740993", 1, 2] });

it("format level 14 pins readable commands, and a retry across that level is no other request", async () => {
  const { apply, raiseLevel, path } = await openStateLog((path) =>
    openSqliteStorage({ path, threads: "single" }),
  );
  const readable = encodeValidated(SHOWN, "canonical", "all");
  const packed = encodePackedOperations(put({ v: Array(64).fill(0.5) }), "canonical", "all");
  const cases = { readable: readable.data, packed: packed.data };
  for (const level of [13, 14]) {
    await raiseLevel(level);
    await apply(encodeValidated(TYPED, "plain"));
    await apply(readable);
    Object.assign(cases, readStored(path, { [`level ${level}`]: "SELECT properties FROM nodes" }));
    const retried = await apply(
      encodeValidated(SHOWN, "canonical", level === 14 ? "all" : undefined),
      "retried",
    );
    expect(retried).toMatchObject({ replayed: level === 14, ok: true });
  }
  expectFixture("kept-types", cases);
});

it("format level 15 pins commands that keep only floats, and their retry across that level", async () => {
  const { apply, raiseLevel, path } = await openStateLog((path) =>
    openSqliteStorage({ path, threads: "single" }),
  );
  const command = encodeValidated(SHOWN, "canonical", "floats");
  const packed = encodePackedOperations(put({ v: Array(64).fill(0.5) }), "canonical", "floats");
  const cases = { command: command.data, packed: packed.data };
  for (const level of [14, 15]) {
    await raiseLevel(level);
    await apply(encodeValidated(TYPED, "plain"));
    await apply(command);
    Object.assign(cases, readStored(path, { [`level ${level}`]: "SELECT properties FROM nodes" }));
    const kept = level === 15 ? "floats" : "all";
    const retried = await apply(encodeValidated(SHOWN, "canonical", kept), "retried");
    expect(retried).toMatchObject({ replayed: level === 15, ok: true });
  }
  expectFixture("kept-floats", cases);
});
