import { serialize } from "pg-protocol";
import { describe, expect, it } from "vitest";
import { ResponseDecoder } from "../../../../test/support/sql/response-decoder.ts";
import { type SqlColumn, UTF8 } from "../../session/sql/index.ts";
import * as messages from "./messages.ts";
import { readRequest } from "./requests.ts";

const LONG = "ü😀".repeat(500);
const column = { name: LONG, typeOid: 1043, typeSize: -1, typeModifier: 24 } as SqlColumn;
const field = { name: LONG, dataTypeID: 1043, dataTypeSize: -1, dataTypeModifier: 24 };
const failure = { code: "23505", message: LONG, hint: "h", position: 7, constraint: "c" };

it("node-postgres decodes every response, also when all were built before any is sent", () => {
  const cases: readonly (readonly [Buffer, object])[] = [
    [messages.authenticationOk(), { name: "authenticationOk" }],
    [messages.authenticationCleartextPassword(), { name: "authenticationCleartextPassword" }],
    [messages.authenticationSasl("A", "B"), { mechanisms: ["A", "B"] }],
    [messages.saslContinue("r=1"), { name: "authenticationSASLContinue", data: "r=1" }],
    [messages.saslFinal("v=1"), { name: "authenticationSASLFinal", data: "v=1" }],
    [messages.parameterStatus("a", LONG), { parameterName: "a", parameterValue: LONG }],
    [messages.backendKey(5, 2 ** 32 - 2), { processID: 5, secretKey: -2 }],
    [messages.readyForQuery("T"), { status: "T" }],
    [messages.parseComplete(), { name: "parseComplete" }],
    [messages.commandComplete("INSERT 0 1"), { text: "INSERT 0 1" }],
    [messages.parameterDescription([23, 25]), { dataTypeIDs: [23, 25] }],
    [
      messages.rowDescription([column, column], UTF8, [0, 1]),
      { fields: ["text", "binary"].map((format) => ({ ...field, format })) },
    ],
    [messages.copyOut(2), { name: "copyOutResponse", binary: false, columnTypes: [0, 0] }],
    [messages.copyIn(), { name: "copyInResponse", binary: false, columnTypes: [] }],
    [messages.errorResponse(failure), { ...failure, position: "7", severity: "ERROR" }],
    [messages.warning(failure, UTF8), { name: "notice", severity: "WARNING", code: "23505" }],
  ];
  const decoded = new ResponseDecoder().push(Buffer.concat(cases.map(([bytes]) => bytes)));
  expect(decoded.map(({ message }) => message)).toMatchObject(cases.map(([, fields]) => fields));
});

describe("a Bind message of node-postgres", () => {
  const bind = (values: (string | null)[]) =>
    serialize.bind({ portal: "p", statement: "ü", values }).subarray(5);

  it("may have more parameters than a signed 16-bit count holds", () => {
    const request = readRequest("B", bind(Array(40_000).fill(null)), UTF8);
    expect(request).toMatchObject({ portal: "p", statement: "ü" });
    expect(request).toHaveProperty("given.values.length", 40_000);
  });

  it("is a protocol violation if it is truncated or has trailing bytes", () => {
    const whole = bind(["abc", null]);
    const cut = Array.from(whole, (_, end) => whole.subarray(0, end));
    for (const content of [...cut, Buffer.concat([whole, Buffer.of(0)])])
      expect(() => readRequest("B", content, UTF8)).toThrow(
        expect.objectContaining({ code: "08P01" }),
      );
  });
});
