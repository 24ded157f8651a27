import { expect, it } from "vitest";
import { migrate } from "./at-version.ts";

const initial = () => ({
  users: [{ name: "ada", tags: ["b", "a"] }],
  jobs: [] as { tries?: number }[],
  settings: { flags: new Map<string, boolean>(), theme: {}, tags: undefined as unknown },
});
type State = ReturnType<typeof initial>;
type Case = [string, (state: State) => unknown];

const run = (change: Case[1], isChecked: boolean) =>
  migrate({ initial, apply() {}, migrate: change }, initial(), {
    from: 1,
    to: 2,
    isChecked,
    hasData: true,
  });

it.each<Case>([
  ["an assigned array", (s) => (s.settings.tags = [])],
  ["an assigned object", (s) => (s.settings.theme = { dark: true })],
  ["an assigned object that refers to the state", (s) => (s.settings.theme = { owner: s })],
  ["an assignment without effect", (s) => (s.settings.theme ??= {})],
  ["Object.assign", (s) => Object.assign(s.settings.theme, { dark: true })],
  ["Map.set", (s) => s.settings.flags.set("beta", true)],
  ["sort", (s) => s.users[0]?.tags.sort()],
  ["pop", (s) => s.users.pop()],
  ["splice", (s) => s.users.splice(0, 1)],
  ["map as a loop", (s) => s.users.map((user) => (user.tags = []))],
  ["map over an empty field", (s) => s.jobs.map((job) => (job.tries = 0))],
])("SM-15 rejects the value of %s, except in an earlier release's entry", (_name, change) => {
  expect(() => run(change, true)).toThrow("would replace the whole state");
  expect(run(change, false)).toEqual(change(initial()));
});

it.each<Case>([
  ["a copy", (s) => ({ ...s, tags: [] })],
  ["a copy after a change", (s) => s.users.pop() && { ...s }],
  ["the state itself", (s) => Object.assign(s, { tags: [] })],
  ["renamed fields", (s) => ({ people: s.users })],
  ["a wrapper", (s) => ({ tenants: [s] })],
  ["a copy of a part", (s) => ({ ...s.settings })],
  ["a Map", (s) => new Map(Object.entries(s))],
  ["an array", (s) => s.users.map(({ name }) => name)],
  [
    "a state that its parts refer to",
    (s) => {
      const next = { ...s };
      Object.assign(s.settings, { owner: next });
      return next;
    },
  ],
])("SM-15 accepts %s as the new state", (_name, change) => {
  expect(run(change, true)).toEqual(change(initial()));
});
