import { expect, it } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { CommandType } from "../../replication/command.ts";
import { decodeEnvelope } from "../../replication/command-envelope.ts";
import { encodeOperations } from "../graph/commands.ts";
import { encodeObjectOperation, ObjectCommandType } from "../objects/commands.ts";
import { CLAIM_MARKER } from "./claim-marker.ts";
import { onlyDeletes } from "./only-deletes.ts";

const DELETE = { op: "delete_node", id: "a" } as const;
const NOTE = { op: "note", text: "result" } as const;
const data = Buffer.from('{"other":1}');

it.each([
  ["a delete with its cached result", true, encodeOperations([DELETE, NOTE])],
  ["the removal of an object", true, encodeObjectOperation({ op: "remove", key: "a" })],
  ["a cached result alone", false, encodeOperations([NOTE])],
  ["the claim of a request id", true, encodeOperations([NOTE, CLAIM_MARKER])],
  ["a delete with a put", false, encodeOperations([DELETE, { op: "put_node", id: "b" }])],
  ["an application's command", false, { type: ObjectCommandType.remove, data }],
  ["a malformed row command", false, { type: CommandType.rows, data }],
])("DR-12 %s only deletes: %s", (_, expected, command) => {
  expect(onlyDeletes(decodeEnvelope(new Entries().plain(command).payload))).toBe(expected);
});
