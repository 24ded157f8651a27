import { expect, it } from "vitest";
import { listLocks, packKeys } from "../../../pkg/database/txn/locks/lock-modes.ts";

const LOCKS = '{"exclusive":["n:a"],"packed":{"prefix":"x:","suffixes":"1\\nb é","count":2}}';

it("the packed locks of a claim keep their form of level 11", () => {
  expect(JSON.stringify({ exclusive: ["n:a"], packed: packKeys("x:", ["1", "b é"]) })).toBe(LOCKS);
  expect(listLocks(JSON.parse(LOCKS))).toEqual([
    { key: "x:1", mode: "access share" },
    { key: "x:b é", mode: "access share" },
    { key: "n:a", mode: "exclusive" },
  ]);
});
