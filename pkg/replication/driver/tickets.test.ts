import { expect, it } from "vitest";
import { TicketBook } from "./tickets.js";

it("DR-14 delivers each response to its ticket's callback once, in any order", () => {
  const book = new TicketBook();
  const heard: string[] = [];
  const [write, read] = [
    book.issue(() => heard.push("write")),
    book.issue(() => heard.push("read")),
  ];
  for (const ticket of [read, write, read]) book.settle({ ticket });
  expect(heard).toEqual(["read", "write"]);
});

it("DR-14 never delivers a stale response to a later ticket", () => {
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
