import { expect, it } from "vitest";
import { readSources } from "./sources.ts";

/** A raw field of milliseconds in a sentence, as in `${timeoutMs} ms`. */
const RAW_TIME = /\$\{[^}]*?(?:\w+Ms|MS_MAX|\bms)\} ms\b/;

it("messages give times in seconds", () => {
  const hits = readSources(["pkg", "cmd"], /(?<!\.test)\.ts$/).flatMap(({ path, text }) =>
    text.split("\n").flatMap((line, at) => (RAW_TIME.test(line) ? [`${path}:${at + 1}`] : [])),
  );
  expect(hits).toEqual([]);
});
