import { expect, it } from "vitest";
import { loadConfig, renderProblems } from "./index.js";

const NAME = "NORNICDB_CLUSTER_NODE_ID";

it.each(["\n@", " @", "@ ", "\t\r\n@", "\uFEFF@", "\n# a comment\n@", "\nexport @"])(
  "a variable named like %j is read, with a warning",
  (form) => {
    const { config, warnings } = loadConfig({ env: { [form.replace("@", NAME)]: "seven" } });
    expect(config.nodeId).toBe("seven");
    expect(renderProblems(warnings)).toMatch(`${NAME}: is set with whitespace`);
  },
);

it("the exact name wins, and a variable that is commented out is not read", () => {
  const both = loadConfig({ env: { [NAME]: "exact", [`\n${NAME}`]: "padded" } });
  expect(both.config.nodeId).toBe("exact");
  expect(renderProblems(both.warnings)).toMatch(/is ignored/);
  const commented = loadConfig({ env: { [`\t\n#${NAME}`]: "seven" } });
  expect([commented.config.nodeId, commented.warnings]).toEqual([null, []]);
});
