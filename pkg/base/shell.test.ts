import { execFileSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { requires } from "../../test/harness/prerequisites.ts";
import { printable, printableJson, printableText } from "./printable.ts";
import { sh } from "./shell.ts";

const ASCII = Array.from({ length: 127 }, (_, at) => String.fromCharCode(at + 1));
const WORDS = [
  ...ASCII.flatMap((one) => [one, `${one}a`, `a${one}`, `${one}\x1b${one}1`]),
  ...["", "/srv/app data/db", "$(echo x).pdf", "`echo x`", "a'$HOME'b", "~root", "a=~", "{a,b}"],
  ...["é 日本 😀", "a\u202eb", "\u009b", "a\nb\n\n", "%s\\n\t", "\u{e0041}"],
];

describe.each(["sh", "bash"])("%s", requires("linux"), (shell) => {
  const run = (lines: string[]) =>
    execFileSync(shell, { input: lines.map(printable).join("\n"), encoding: "utf8" })
      .split("\0")
      .slice(0, -1);

  it("reads each printed argument as it was given", () => {
    expect(run(WORDS.map((word) => sh`printf '%s\\0' ${[word, "end"]}`))).toEqual(
      WORDS.flatMap((word) => [word, "end"]),
    );
  });

  it("reads each printed setting as it was given", () => {
    expect(run(WORDS.map((word) => sh`VALUE=${word}; printf '%s\\0' "$VALUE"`))).toEqual(WORDS);
  });
});

it("quotes only the words that need it", () => {
  expect(sh`chown -R ${12} ${["/srv/é,b:1", "a b"]}`).toBe("chown -R 12 /srv/é,b:1 'a b'");
});

it("escapes what controls a display, and keeps the layout and the value", () => {
  const text = "a\tb\r\n👩‍💻\r\x1b\u009b\u202e\u2066";
  expect(printableText(text)).toBe("a\tb\r\n👩‍💻\\u{d}\\u{1b}\\u{9b}\\u{202e}\\u{2066}");
  const json = printableJson(JSON.stringify(text));
  expect([printableText(json), JSON.parse(json)]).toEqual([json, text]);
});
