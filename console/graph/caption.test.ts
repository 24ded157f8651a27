import { expect, it } from "vitest";
import type { JsonMap } from "../api/types.ts";
import { type CaptionChoice, captionOf } from "./caption.ts";

const UUID = "0b9c1f0e-5f0a-4c57-9d0e-3f6a1b2c3d4e";

it.each<[string, JsonMap, string]>([
  ["Customer", { active: true, companyName: "A" }, "A"],
  ["Customer", { city: "Berlin", contactName: "B", contactTitle: "Owner", company_name: "A" }, "A"],
  ["Product", { categoryName: "Drinks", productName: "Chai", id: 1 }, "Chai"],
  ["Person", { age: 36, title: "Countess", NAME: "Ada" }, "Ada"],
  ["Movie", { directorName: "Lang", released: 1927, title: "Metropolis" }, "Metropolis"],
  ["Order", { freight: 3.5, orderID: { $int: "9007199254740993" } }, "9007199254740993"],
  ["Post", { id: UUID, createdAt: "2026-01-31", link: "file:///a", text: "Hello" }, "Hello"],
  ["Ville", { habitants: 5, name: " ", nom: "Lyon" }, "Lyon"],
  ["Day", { date: { $date: "2026-01-31" }, open: true }, "2026-01-31"],
  ["Flag", { on: true, embedding: [1, 2], settings: { a: 1 } }, "Flag"],
  ["Account", { apiKey: "k", password: "p", rank: 2 }, "2"],
])("a %s with %j is captioned %s, in any order of the properties", (label, properties, caption) => {
  for (const entries of [Object.entries(properties), Object.entries(properties).reverse()]) {
    const node = { id: "1", labels: [label], properties: Object.fromEntries(entries) };
    expect(captionOf(node, new Map())).toBe(caption);
  }
});

it("the first label whose choice applies decides", () => {
  const node = { id: "7", labels: ["A", "B"], properties: { name: "n", on: true } };
  const chosen = (choices: Record<string, CaptionChoice>, labels = node.labels) =>
    captionOf({ ...node, labels }, new Map(Object.entries(choices)));
  expect(chosen({ A: "property:on", B: "id" })).toBe("true");
  expect(chosen({ A: "property:constructor", B: "label" })).toBe("B");
  expect(chosen({ A: "property:absent", C: "id" })).toBe("n");
  expect(chosen({ "": "id" }, [])).toBe("7");
});
