import { expect, it } from "vitest";
import { parseBookmark, toBookmark } from "../../../pkg/replication/bookmark.ts";
import { decodeReport, encodeReport } from "../../../pkg/replication/history/codec.ts";
import {
  readHistoryFile,
  writeHistoryFile,
} from "../../../pkg/replication/history/history-file.ts";
import { SimDisk, seededRandom, VirtualTime } from "../../support/index.ts";
import { expectFixture, readFixture } from "./fixture.ts";

const id = "0123456789abcdef";
const history = {
  origin: { id: "fedcba9876543210", first: 2, isFinal: true },
  timelines: [
    { first: 1, term: 1, id: null, writer: null, cause: "unknown" },
    { first: 2, term: 2, id, writer: "n1", cause: "election" },
  ],
  last: 40,
} as const;

it("a recovery's lost members and a node's fence keep their bytes", async () => {
  const time = new VirtualTime();
  const location = { fileSystem: new SimDisk({ time, random: seededRandom(1) }), directory: "/" };
  const recovery = {
    first: 30,
    term: 2e12,
    id: "00ff00ff00ff00ff",
    writer: "n3",
    cause: "unknown",
  };
  const fence = {
    ...history,
    timelines: [...history.timelines, { ...recovery, lost: ["n1", "n2"] }],
    last: 30,
  };
  const fork = { peer: "n3", relation: "forked", commonIndex: 29, ownIndex: 40, peerIndex: 30 };
  const stored = {
    own: history,
    followed: null,
    conflicts: [{ ...fork, peerLeads: false, superseded: "own" }],
    fence,
  };
  await time.run(writeHistoryFile(location, stored), { ticksMax: 100 });
  const file = location.fileSystem.snapshotFiles().get("/history.json");
  const report = { history, commit: 40, term: 2, leads: false, lastWrite: null, fence };
  expectFixture("history-fence", { file, report: JSON.stringify(encodeReport(report)) });
  expect(readHistoryFile(location)).toEqual(stored);
  expect(decodeReport(JSON.parse(String(readFixture("history-fence").get("report"))))).toEqual(
    report,
  );
});

it("the history file, history reports and bookmarks keep their bytes", async () => {
  const time = new VirtualTime();
  const location = { fileSystem: new SimDisk({ time, random: seededRandom(1) }), directory: "/" };
  const conflicts = [
    { peer: "n2", relation: "forked", commonIndex: 4, ownIndex: 9, peerIndex: 7, peerLeads: true },
  ] as const;
  const stored = { own: history, followed: history, conflicts };
  await time.run(writeHistoryFile(location, stored), { ticksMax: 100 });
  const handle = location.fileSystem.open("/history.json", "read");
  const file = new Uint8Array(handle.sizeBytes());
  handle.read(file, 0);
  const report = { history, commit: 39, term: 2, leads: true, lastWrite: 38 };
  const bookmark = toBookmark(parseBookmark("nb1:14:2"), id);
  expectFixture("history", { file, report: JSON.stringify(encodeReport(report)), bookmark });

  expect(readHistoryFile(location)).toEqual(stored);
  expect(decodeReport(JSON.parse(String(readFixture("history").get("report"))))).toEqual(report);
  expect(parseBookmark(bookmark)).toEqual({ index: 40, term: 2, timeline: id });
});
