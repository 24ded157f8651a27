import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished, vi } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { loadConfig } from "../../config/index.ts";
import { watchSecretFiles } from "./secret-files.ts";

function watch(reload = () => {}, reloadTokens = () => false) {
  const folder = mkdtempSync(`${tmpdir()}/secret-files-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = { tokens: `${folder}/tokens`, secret: `${folder}/secret` };
  for (const file of Object.values(files)) writeFileSync(file, "first");
  const { config } = loadConfig();
  const cluster = {
    ...config.cluster,
    secretFile: files.secret,
    previousSecretFile: `${folder}/unused`,
  };
  const timers = new VirtualTime();
  const log = vi.fn();
  const watcher = watchSecretFiles(
    { ...config, cluster, authTokensFile: files.tokens },
    { timers, logger: { log }, reloadTokens },
    reload,
  );
  const problems = async () => {
    await timers.advance(3_000);
    return watcher.problems().map(({ severity, cause }) => `${severity}: ${cause.split(",")[0]}`);
  };
  return { ...files, problems, events: () => log.mock.calls.map(([, event]) => event) };
}

it("reports a file until it is readable again, although another file reloads", async () => {
  const { tokens, secret, problems, events } = watch();
  expect(await problems()).toEqual([]);
  rmSync(tokens);
  expect(await problems()).toEqual(["error: the file of auth_tokens_file is missing"]);
  symlinkSync(tokens, tokens);
  writeFileSync(secret, "second");
  expect(await problems()).toEqual(["error: the file of auth_tokens_file is unreadable"]);
  rmSync(tokens);
  writeFileSync(tokens, "second");
  expect(await problems()).toEqual([]);
  expect(events()).toEqual(["reload_failed", "reloaded", "reloaded"]);
});

it("reports a failed reload until the file has the contents that are in effect", async () => {
  const { secret, problems } = watch(() => {
    throw new Error("invalid");
  });
  writeFileSync(secret, "second");
  expect(await problems()).toEqual(["error: the file of cluster.secret_file has changed"]);
  rmSync(secret);
  expect(await problems()).toEqual(["warning: the file of cluster.secret_file is missing"]);
  writeFileSync(secret, "first");
  expect(await problems()).toEqual([]);
});

it("applies each version of the tokens file once, although the reload fails", async () => {
  const reloadTokens = vi.fn().mockReturnValueOnce(false).mockReturnValue(true);
  const { tokens, problems } = watch(vi.fn().mockRejectedValue(new Error("invalid")), reloadTokens);
  writeFileSync(tokens, "second");
  expect(await problems()).toEqual(["error: the file of auth_tokens_file has changed"]);
  writeFileSync(tokens, "first");
  expect(await problems()).toEqual([]);
  expect(reloadTokens).toHaveBeenCalledTimes(2);
});

it("repeats a failed reload, because a certificate may not have been valid yet", async () => {
  const { tokens, problems, events } = watch(vi.fn().mockRejectedValueOnce(new Error("too early")));
  writeFileSync(tokens, "second");
  for (let seconds = 0; seconds < 60; seconds += 3) expect(await problems()).toHaveLength(1);
  expect(await problems()).toEqual([]);
  expect(events()).toEqual(["reload_failed", "reloaded"]);
});
