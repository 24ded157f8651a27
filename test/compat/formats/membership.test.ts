import { expect, it } from "vitest";
import type { NodeId } from "../../../pkg/base/index.ts";
import {
  decodeMembership,
  encodeMembership,
  type Member,
  type Placement,
} from "../../../pkg/replication/raft/core/membership.ts";

const member = (id: string, placement: Placement): Member => ({
  ...placement,
  id: id as NodeId,
  address: `${id}:1`,
  disk: null,
});

it.each<[Placement, string]>([
  [{}, ""],
  [{ region: "eu" }, ',"region":"eu"'],
  [{ region: "eu", learnerOnly: true }, ',"region":"eu","learnerOnly":true'],
])("a membership with the placement %j keeps its format", (placement, fields) => {
  const learners = [{ ...member("b", placement), promote: false }];
  const membership = { voters: [member("a", placement)], outgoing: [], learners };
  const stored = `{"voters":[{"id":"a","address":"a:1","disk":null${fields}}],"outgoing":[],"learners":[{"id":"b","address":"b:1","disk":null${fields},"promote":false}]}`;
  expect(Buffer.from(encodeMembership(membership)).toString()).toBe(stored);
  expect(decodeMembership(Buffer.from(stored))).toEqual(membership);
});
