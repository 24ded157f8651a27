import { expect, it } from "vitest";
import { type CopyReport, decideFirstCopy } from "./first-copy.ts";

/** A word for each of a, b and c: its content, `-` for none, or `?` if it is silent; then flags. */
function decide(members: string, chosen: string[] = []): string {
  const reports = members.split(" ").map((word, at): [string, CopyReport | undefined] => {
    const [content, ...flags] = word.split("+");
    const files = { "data/app.db": content, "data/same": "1" };
    const report = {
      copies:
        content === "old" ? null : content === "-" ? {} : { data: { digest: content, files } },
      unlisted: flags.includes("unlisted") ? ["data"] : [],
      begun: flags.includes("begun") ? ["data"] : [],
      ranLastInstance: flags.includes("last"),
    };
    return ["abc"[at], content === "?" ? undefined : report];
  });
  return Object.values(decideFirstCopy("data", new Map(reports), "b", chosen)).join(" ");
}

it.each<[string, string[], string]>([
  ["- - -", [], "supplied b"],
  ["- - real", [], "supplied c"],
  ["real real real", [], "supplied b"],
  ["- trial real", [], "differs b,c data/app.db"],
  ["- trial real", ["c"], "supplied c"],
  ["- trial real", ["a"], "differs b,c data/app.db"],
  ["- trial ?", [], "waiting c"],
  ["- - ?", [], "waiting c"],
  ["- - ?", ["a"], "supplied b"],
  ["real+last stale ?", [], "supplied a"],
  ["-+last - ?", [], "supplied b"],
  ["-+last one two", [], "differs b,c data/app.db"],
  ["real+last+unlisted - -", [], "unlisted a"],
  ["real+unlisted - -", [], "unlisted a"],
  ["real+unlisted - real", [], "supplied c"],
  ["one+begun two+last ?", ["b"], "supplied a"],
  ["old - -", [], "supplied a"],
  ["old real old", [], "differs a,b,c data"],
])("FS-14 the copies %s with the choice %j: %s", (members, chosen, expected) => {
  expect(decide(members, chosen)).toBe(expected);
});
