import { expect, it } from "vitest";
import { printerOf } from "./printers.ts";

it("CSV distinguishes the empty string from null", () => {
  let text = "";
  const out = (part: string): void => {
    text += part;
  };
  printerOf("csv", { columns: ["a", "b", "c"], out, warn: out, width: undefined }).row([
    "",
    null,
    "x",
  ]);
  expect(text).toBe('a,b,c\r\n"",,x\r\n');
});
