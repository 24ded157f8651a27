import { expect, it } from "vitest";
import { messageSize } from "./message-size.ts";

it("counts values, and skips the content of strings, bytes and numbers", () => {
  const lists = "90".repeat(8);
  const values = [`c1${lists}`, `cb${lists}`, `88${lists}`, `d008${lists}`, `cd0008${lists}`, "f0"];
  const message = Buffer.from(`b110d50007${values.join("")}a1816190`, "hex");
  expect(messageSize(message)).toEqual({ bytes: message.length, containers: 5, items: 11 });
});

it("ends on a truncated message", () => {
  expect(messageSize(Buffer.from("b110d2ff", "hex"))).toMatchObject({ items: 2 });
});
