import { expect, it } from "vitest";
import { TicketBook } from "./tickets.ts";

it("DR-14 delivers each response to its ticket's callback once, in any order", () => {
  const book = new TicketBook();
  const received: string[] = [];
  const [write, read] = [
    book.issue(() => received.push("write")),
    book.issue(() => received.push("read")),
  ];
  for (const ticket of [read, write, read]) book.settle({ ticket });
  expect(received).toEqual(["read", "write"]);
});

it("DR-14 never delivers a stale response to a later ticket", () => {
  const book = new TicketBook();
  const received: unknown[] = [];
  let retry = 0;
  const first = book.issue(() => {
    retry = book.issue((result) => received.push(result));
  });
  book.settle({ ticket: first });
  book.settle({ ticket: first });
  expect(received).toEqual([]);
  book.settle({ ticket: retry });
  expect(received).toEqual([{ ticket: retry }]);
});
