import { expect, it } from "vitest";
import { loadConfig } from "./index.ts";

const NAME = "NORNICDB_CLUSTER_NODE_ID";

it.each(["\n@", " @", "@ ", "\t\r\n@", "\uFEFF@", "\n# a comment\n@", "\nexport @"])(
  "a variable named like %j is refused",
  (form) => {
    const env = { [form.replace("@", NAME)]: "seven" };
    expect(() => loadConfig({ env })).toThrow(`${NAME}: is set with whitespace`);
  },
);

it("a variable that is commented out is not read", () => {
  const commented = loadConfig({ env: { [`\t\n#${NAME}`]: "seven" } });
  expect([commented.config.nodeId, commented.warnings]).toEqual([null, []]);
});
