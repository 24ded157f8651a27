import { expect, it } from "vitest";
import type { Claim } from "../output/protocol.ts";
import { Claims, type SeenProcess, type SeenSocket } from "./unheld.ts";

const PORT = 8080;
const LINK = 1;
const tcp = (port: number, isExposed = false): SeenSocket => ({
  inode: port,
  kind: "tcp listener",
  port,
  isExposed,
});
const UNIX: SeenSocket = { inode: 2, kind: "unix listener" };
const CONNECTION: SeenSocket = { inode: 3, kind: "connection", port: 40_000 };
const claim = (fields: Partial<Claim> = {}): Claim => ({
  link: LINK,
  isAboutToListen: false,
  inspectorPort: 9229,
  ...fields,
});

function program(sockets: SeenSocket[], node?: SeenProcess["node"]): SeenProcess {
  return { pid: 7, name: "p", inodes: sockets.map(({ inode }) => inode), sockets, node };
}

function linked(...sockets: SeenSocket[]): SeenProcess {
  const one = program(sockets, { hasPreload: true, version: undefined });
  return { ...one, inodes: [LINK, ...one.inodes] };
}

function judge(claims: Claims, one: SeenProcess, nowMs = 0): string {
  return claims
    .judge([one], PORT, nowMs)
    .map(({ kind, cause }) => `${kind}: ${cause}`)
    .join();
}

const REPLACED = { hasPreload: false, version: "v26.1.0" };

it.each<[string, SeenProcess, Claim[], RegExp]>([
  ["a claimed server", linked(tcp(PORT), CONNECTION), [claim({ listener: PORT })], /^$/],
  ["the inspector", linked(tcp(9300)), [claim({ inspectorPort: 9300 })], /^$/],
  [
    "a native server beside a claimed Unix socket",
    linked(tcp(5555), UNIX),
    [claim({ listener: UNIX.inode })],
    /^unsafe: p \(process 7\) listens on port 5555 through a native module[^:]*$/,
  ],
  ["a native Unix listener", linked(UNIX), [claim()], /^private/],
  ["an announced listener", linked(tcp(PORT)), [claim({ isAboutToListen: true })], /^undecided/],
  [
    "hooks that do not work",
    linked(tcp(PORT)),
    [claim({ listener: PORT, unheldOn: "v27.0.0" })],
    /^unsafe: .*Node.js v27.0.0/,
  ],
  ["a second server", program([tcp(81)], REPLACED), [claim()], /^unsafe: .*NODE_OPTIONS/],
  ["an unclaimed Unix listener", program([UNIX], REPLACED), [], /^unsafe: .*Unix/],
  ["a consumer", program([CONNECTION], REPLACED), [], /^unsafe: .*TCP connection/],
  ["a tool without a connection", program([], REPLACED), [], /^$/],
  [
    "an older Node.js",
    program([CONNECTION], { hasPreload: true, version: "v24.3.0" }),
    [],
    /^unsafe: .*v24.3.0, which is too old/,
  ],
  ["another program on PORT", program([tcp(PORT)]), [], /^unsafe: .*is not Node.js/],
  ["another program that is exposed", program([tcp(81, true)]), [], /^unsafe/],
  ["a headless browser", program([tcp(9222), CONNECTION]), [], /^private[^:]*:[^:]*$/],
  ["another program's client", program([CONNECTION]), [], /^$/],
])("HO-5 judges %s", (_name, one, given, expected) => {
  const claims = new Claims();
  claims.add(given, 0);
  expect(judge(claims, one)).toMatch(expected);
});

it("HO-5 waits for a claim only for a bounded time", () => {
  const [starting, announced] = [new Claims(), new Claims()];
  announced.add([claim({ isAboutToListen: true })], 0);
  for (const claims of [starting, announced]) {
    const kinds = [0, 9_000, 10_000].map(
      (ms) => judge(claims, linked(tcp(PORT)), ms).split(":")[0],
    );
    expect(kinds).toEqual(["undecided", "undecided", "unsafe"]);
  }
});

it("keeps a claim for as long as its socket exists", () => {
  const claims = new Claims();
  claims.add([claim({ listener: PORT }), claim({ listener: 81 })], 0);
  expect(judge(claims, linked(tcp(PORT)), 3_600_000)).toBe("");
  expect([LINK, PORT, 81].map((inode) => claims.has(inode))).toEqual([true, true, false]);
});
