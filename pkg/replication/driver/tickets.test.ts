import { expect, it } from "vitest";
import { TicketBook } from "./tickets.js";

it("DR-14 an answer reaches the owner of its ticket once, in any order", () => {
  const book = new TicketBook();
  const heard: string[] = [];
  const [write, read] = [
    book.issue(() => heard.push("write")),
    book.issue(() => heard.push("read")),
  ];
  for (const ticket of [read, write, read]) book.settle({ ticket });
  expect(heard).toEqual(["read", "write"]);
});

it("DR-14 a late answer never reaches an owner that came after it", () => {
  const book = new TicketBook();
  const heard: unknown[] = [];
  let retry = 0;
  const first = book.issue(() => {
    retry = book.issue((answer) => heard.push(answer));
  });
  book.settle({ ticket: first });
  book.settle({ ticket: first });
  expect(heard).toEqual([]);
  book.settle({ ticket: retry });
  expect(heard).toEqual([{ ticket: retry }]);
});
